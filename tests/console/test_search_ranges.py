"""A search finds all records of its range, or says that it has not: with timestamps out of order, open transactions, and damaged base offsets."""

import pytest
from harness import PATIENCE_S, eventually
from scenes import open_transaction
from steps import walk

NEW_YEAR_MS = 1_767_225_600_000
DAY_MS = 86_400_000
DIRECTIONS = ("--until=latest", "--newest-first")


def with_days(cluster, *days):
    topic = cluster.topic(settings={"retention.ms": -1})
    cluster.produce(topic, [{"value": str(day), "timestamp": NEW_YEAR_MS + (day - 1) * DAY_MS} for day in days])
    return topic


def test_a_range_of_time_has_exactly_the_records_of_that_time(laptop):
    topic = with_days(laptop, 2, 9, 3, 1, 5, 4)
    for options in (["--until", "2026-01-05"], ["--where", "@time < 2026-01-05"]):
        assert laptop.weir("consume", topic, *options).split() == list("2314")
    assert laptop.weir("consume", topic, "--from", "2026-01-02", "--until", "2026-01-05", "--newest-first").split() == list("432")
    values, _ = walk(laptop.visitor(), f"topics/{topic}/records", **{"from": "2026-01-02", "until": "2026-01-05"})
    assert values == list("234")


def test_a_continued_search_keeps_its_first_time_although_a_relative_one_moves_on(laptop):
    search = ["consume", with_days(laptop, 2, 3, 1, 4), "--until=latest"]
    position = laptop.weir(*search, "--from", "2026-01-02", "--max", 1, check=False).stderr.split()[-1]
    assert laptop.weir(*search, "--from", "2026-01-04", "--continue", position).split() == list("34")


def test_the_histogram_counts_a_late_record_at_its_own_time(laptop):
    path, visitor = f"topics/{with_days(laptop, 2, 9, 3, 1, 5, 4)}/records", laptop.visitor()
    bars = eventually(lambda: visitor.get(path).select(".histogram a"))
    assert [(bar.title.text.split()[0], *walk(visitor, bar["href"])[0]) for bar in bars] == [("1", day) for day in "123459"]


def test_the_page_says_that_a_time_without_a_zone_is_utc(laptop):
    path, visitor = f"topics/{with_days(laptop, 2)}/records", laptop.visitor()
    for zone in ("", "Z", "-05:00"):
        time = f"2026-01-02T03:04{zone}"
        for fields in ({"from": time}, {"until": time}, {"where": f"@time > {time}"}, {"where": time}):
            assert ("is taken as UTC" in visitor.get(path, fields)) == (not zone), fields


def test_a_search_tells_of_the_records_behind_an_open_transaction(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    path = f"topics/{topic}/records"
    laptop.produce(topic, ["early"] * 60)
    producer = open_transaction(laptop, topic, topic)
    laptop.produce(topic, ["needle"] * 2)

    def told(option):
        return laptop.weir("consume", topic, "--where", "needle", option, check=False).stderr

    for option, hidden in [*((it, 3) for it in DIRECTIONS), ("--from=61", 2), ("--until=61", 1), ("--from=1h", 3)]:
        words = told(option)
        assert "whole range" not in words and f"Skipped {hidden} offset" in words and "--uncommitted" in words, option
    assert "whole range" in told("--until=60") and "whole range" in told("--uncommitted")
    for order in ("live", "oldest", "newest"):
        page = visitor.get(path, where="needle", order=order)
        assert "hides 3 offsets" in page and "whole range" not in page and "No record matches" not in page
    assert walk(visitor, page.link("Include uncommitted records"))[0] == ["needle"] * 2
    older = visitor.get(path).link("Continue")
    producer.commit_transaction(PATIENCE_S)
    eventually(lambda: "whole range" in told("--newest-first"))
    assert "whole range" not in visitor.get(older)


def test_a_position_and_an_export_remember_the_records_that_a_transaction_hid(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["early"] * 3)
    producer = open_transaction(laptop, topic, topic)

    def told(*options):
        return laptop.weir("consume", topic, "--newest-first", *options, check=False).stderr

    position = told("--max=1").split()[-1]
    export = laptop.visitor().get(f"topics/{topic}/export")
    producer.commit_transaction(PATIENCE_S)
    eventually(lambda: "whole range" in told())
    position = told("--max=1", "--continue", position).split()[-1]
    assert "Skipped 1 offset" in told("--continue", position)
    assert f"{topic}-before-open-transaction.jsonl" in export.headers["Content-Disposition"]


def claim(cluster, topic, batch, base_offset):
    """Overwrites the base offset of a batch. All batches have one size."""
    segments = sorted((cluster.nodes[1].folder / "data" / f"{topic}-0").glob("*.log"))
    batch_bytes = 12 + int.from_bytes(segments[0].read_bytes()[8:12], "big")
    segment, position = [(it, position) for it in segments for position in range(0, it.stat().st_size, batch_bytes)][batch]
    with segment.open("r+b") as file:
        file.seek(position)
        file.write(base_offset.to_bytes(8, "big", signed=True))


@pytest.mark.parametrize(
    "size, settings",
    [(10, {}), (40_000, {}), (40_000, {"cleanup.policy": "compact"}), (300_000, {"segment.bytes": 1 << 20})],
    ids=["small batches", "large batches", "compacted", "three in a segment"],
)
def test_a_damaged_base_offset_never_ends_in_the_whole_range(new_cluster, size, settings):
    cluster = new_cluster()
    topic = cluster.topic(settings={"retention.ms": -1, **settings})
    records = [{"key": str(n), "value": f"{n} needle".ljust(size), "timestamp": NEW_YEAR_MS + n} for n in range(8)]
    cluster.produce(topic, records, {"batch.num.messages": 1})
    for batch, claimed in [(3, 1), (3, 6), (3, 1 << 40), (2, 5), (0, -4), (7, 2)]:
        claim(cluster, topic, batch, claimed)
        for first, option in [*((0, it) for it in DIRECTIONS), (batch, f"--from=@{NEW_YEAR_MS + batch}")]:
            done = cluster.weir("consume", topic, "--where", "needle", option, "--timeout", "1s", check=False)
            found = sorted(int(line[0]) for line in done.stdout.splitlines())
            is_told = done.returncode == 1 and "whole range" not in done.stderr
            assert found == list(range(first, 8)) or is_told, (batch, claimed, option, done.stderr)
        claim(cluster, topic, batch, batch)
    for option in DIRECTIONS:
        assert len(cluster.weir("consume", topic, "--where", "needle", option).splitlines()) == 8
