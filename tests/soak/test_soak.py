"""One run under mixed load, of SOAK_MINUTES, and what must hold after it."""

import json
import os
import shutil
from collections import Counter
from contextlib import closing, suppress

import churn
import pytest
import sampler
import traffic
import verdict
from crew import Crew
from deliveries.rig import table
from harness import ROOT, eventually
from scene import KEYS, PLAINTEXT, number_of, running

MINUTES = int(os.environ.get("SOAK_MINUTES", "60"))
# It stays after the run, with the samples and the nodes' logs.
FOLDER = ROOT / "target/soak"


@pytest.fixture(scope="module")
def scene():
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    with running(FOLDER) as scene:
        yield scene


@pytest.fixture(scope="module", autouse=True)
def samples(scene):
    """Runs the load, which ends early if a feature fails or stalls. The readers go on during the tests."""
    samples = []
    with Crew(traffic.readers(scene)) as readers:
        with (
            Crew(traffic.writers(scene)) as writers,
            Crew(churn.activities(scene)) as visitors,
            closing(sampler.minutes(scene, [readers, writers, visitors])) as minutes,
        ):
            for minute, sample in zip(range(1, MINUTES + 1), minutes):
                samples.append(sample)
                with open(FOLDER / "samples.jsonl", "a") as file:
                    print(json.dumps({"minute": minute} | sample), file=file)
                print(f"minute {minute}:", *(f"{name}={value}" for name, value in sample.items() if name != "work"), flush=True)
                assert verdict.stalls(samples) == []
        yield samples


@pytest.fixture(autouse=True)
def trusted_authority(scene, monkeypatch):
    """PyIceberg prefers this variable to its own setting, and some machines have it set."""
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(scene.cluster.ca))


def until_arrived(expected, unknown, arrivals, may_repeat=False):
    def attempt():
        findings = verdict.differences(expected, unknown, arrivals(), may_repeat)
        assert not findings, "; ".join(findings)
        return True

    assert expected
    eventually(attempt)


def numbers_in(scene, name):
    return Counter(map(number_of, table(scene.cluster, name).scan(selected_fields=("number", "text")).to_arrow().to_pylist()))


# This test comes first, because the records expire while a failing test waits.
def test_the_oldest_tiered_records_are_only_in_the_bucket(scene):
    [topic] = scene.cluster.json("topic", "describe", "tiered")
    assert any(partition["start_offset"] < partition["tiers"]["local_start_offset"] for partition in topic["partitions"])


@pytest.mark.skipif(MINUTES < verdict.MIN_RUN_MINUTES, reason=f"growth is judged from {verdict.MIN_RUN_MINUTES} minutes on")
def test_memory_handles_threads_and_p99_are_flat(samples):
    findings = verdict.growth(samples)
    assert not findings, "\n".join(findings)


@pytest.mark.parametrize(
    ("topic", "reader"),
    [*((topic, "classic") for topic in traffic.CLASSIC_TOPICS), ("orders", "consumer"), ("payments", "consumer"), ("validated", "http")],
)
def test_a_reader_got_each_record_once(scene, topic, reader):
    ledger = scene.ledgers[topic]
    until_arrived(ledger.acknowledged, ledger.unknown, ledger.arrivals[reader].copy)


def test_each_job_was_accepted_or_is_a_dead_letter(scene):
    ledger = scene.ledgers["jobs"]
    bad = set(filter(traffic.is_bad_job, ledger.acknowledged))
    until_arrived(ledger.acknowledged - bad, set(), ledger.arrivals["worker"].copy, may_repeat=True)
    until_arrived(bad, set(), ledger.arrivals["dead-letters"].copy, may_repeat=True)


def test_the_endpoint_got_each_record(scene):
    ledger = scene.ledgers["orders"]
    until_arrived(ledger.acknowledged, set(), ledger.arrivals["calls"].copy, may_repeat=True)


def test_the_table_has_each_record_once(scene):
    until_arrived(scene.ledgers["orders"].acknowledged, set(), lambda: numbers_in(scene, "table"))


def test_the_mirror_has_the_last_record_of_each_key(scene):
    last = sorted(scene.ledgers["compacted"].acknowledged)[-KEYS:]
    until_arrived(set(last), set(), lambda: numbers_in(scene, "mirror"))


def test_the_files_have_each_record_once(scene):
    def arrivals():
        files = scene.lake.glob("files/**/*.jsonl")
        return Counter(number_of(json.loads(line)["value"]) for file in files for line in file.read_text().splitlines())

    ledger = scene.ledgers["validated"]
    until_arrived(ledger.acknowledged, ledger.unknown, arrivals)


def test_no_tiered_segment_and_no_object_has_plaintext(scene):
    segments = list(scene.cluster.folder.glob("nodes/*/data/tiered-*/*"))
    assert segments
    for file in segments:
        with suppress(FileNotFoundError):
            assert PLAINTEXT.encode() not in file.read_bytes(), file
    assert not [key for key, content in scene.store.objects.copy().items() if PLAINTEXT.encode() in content]


def test_the_last_backup_is_whole(scene):
    scene.cluster.weir("backup", "create")
    scene.cluster.weir("backup", "verify")


def test_the_cluster_is_healthy(scene):
    eventually(lambda: scene.cluster.weir("health"))
