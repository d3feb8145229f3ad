"""The verdicts, on made-up runs."""

import random
from collections import Counter

import pytest
from verdict import differences, growth, stalls

SEEDS = range(50)


def hour(seed, **added):
    """Returns noisy samples. `added` has a function of the minute for a figure of node 2, or of a probe."""
    noise = random.Random(seed)

    def sample(minute):
        extra = Counter({figure: function(minute) for figure, function in added.items()})
        figures = {
            figure: [level + noise.uniform(-spread, spread) + (extra[figure] if node == 2 else 0) for node in (1, 2, 3)]
            for figure, level, spread in [("memory_mb", 60, 2), ("handles", 300, 8), ("threads", 40, 1)]
        }
        return figures | {probe: (level + extra[probe]) * noise.uniform(0.8, 1.2) for probe, level in [("p99_ms", 4), ("bare_p99_ms", 1)]}

    return [sample(minute) for minute in range(1, 61)]


@pytest.mark.parametrize(
    "added",
    [
        pytest.param({}, id="noise"),
        pytest.param({"memory_mb": lambda minute: 10 * min(minute, 10)}, id="warm-up"),
        pytest.param({"memory_mb": lambda minute: 100 * (minute > 58), "p99_ms": lambda minute: 500 * (minute == 60)}, id="peak"),
        pytest.param({"handles": lambda minute: 10 * (minute % 10)}, id="sawtooth"),
        pytest.param({"p99_ms": lambda minute: 16 * (minute > 40), "bare_p99_ms": lambda minute: 4 * (minute > 40)}, id="slower machine"),
        pytest.param({"bare_p99_ms": lambda minute: 4 * (minute < 40)}, id="faster machine"),
    ],
)
def test_a_flat_run_passes(added):
    for seed in SEEDS:
        assert growth(hour(seed, **added)) == []


@pytest.mark.parametrize(("figure", "per_minute"), [("memory_mb", 0.35), ("handles", 1.5), ("threads", 0.2), ("p99_ms", 0.15)])
def test_a_slow_leak_fails(figure, per_minute):
    for seed in SEEDS:
        [finding] = growth(hour(seed, **{figure: lambda minute: per_minute * minute}))
        assert finding.startswith(figure)


def test_a_leak_that_begins_late_fails():
    [finding] = growth(hour(0, memory_mb=lambda minute: 2 * max(0, minute - 45)))
    assert finding.startswith("memory_mb")


def test_a_feature_that_stops_or_never_starts_is_named():
    samples = [{"work": {"busy": minute, "stopped": min(minute, 2), "off": 0}} for minute in range(1, 6)]
    assert stalls(samples[:2]) == []
    assert stalls(samples[:3]) == stalls(samples[:4]) == ["off has stalled at 0"]
    assert stalls(samples) == ["stopped has stalled at 2", "off has stalled at 0"]


def test_each_acknowledged_record_must_arrive_once():
    assert differences({1, 2}, {3, 4}, Counter([1, 2, 3])) == []
    assert differences({1, 2}, {3}, Counter([1, 3, 3, 5])) == ["1 missing, first 2", "1 unexpected, first 5", "1 repeated, first 3"]
    assert differences({1}, set(), Counter([1, 1]), may_repeat=True) == []
