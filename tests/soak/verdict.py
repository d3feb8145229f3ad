"""The verdicts on a run, as pure functions. Each returns a line for each finding.

A sample is a dict of one minute's figures. `samples[0]` is the first minute.
"""

from statistics import median

FIRST_JUDGED_MINUTE = 10
MIN_WINDOW_MINUTES = 3
MIN_RUN_MINUTES = FIRST_JUDGED_MINUTE - 1 + 2 * MIN_WINDOW_MINUTES
# The growth of a figure that counts as noise. Each is summed over the nodes, because replicas and roles move between them.
ALLOWANCES = {"memory_mb": 10, "handles": 40, "threads": 5}
MAX_P99_FACTOR = 1.5
MAX_IDLE_MINUTES = 3


def growth(samples):
    """Compares the medians of the first and the last fifth of the judged minutes, so that no peak decides."""
    assert len(samples) >= MIN_RUN_MINUTES
    judged = samples[FIRST_JUDGED_MINUTE - 1 :]
    window = max(MIN_WINDOW_MINUTES, len(judged) // 5)

    def ends(series):
        return median(series[:window]), median(series[-window:])

    findings = []
    for figure, allowance in ALLOWANCES.items():
        first, last = ends([sum(sample[figure]) for sample in judged])
        if last > first + allowance:
            findings.append(f"{figure} grew from {first:g} to {last:g}")
    first, last = ends([sample["p99_ms"] for sample in judged])
    bare_first, bare_last = ends([sample["bare_p99_ms"] for sample in judged])
    # A faster machine need not make the nodes faster, because they also wait for each other.
    slowdown = max(1, bare_last / bare_first)
    if last > first * slowdown * MAX_P99_FACTOR:
        findings.append(f"p99_ms grew from {first:g} to {last:g}, and the bare probe went from {bare_first:g} to {bare_last:g}")
    return findings


def stalls(samples):
    """Names the counters of work that have not changed in the last minutes. A delivery's counter can also fall, when it moves."""
    if len(samples) < MAX_IDLE_MINUTES:
        return []
    earlier = samples[-MAX_IDLE_MINUTES - 1]["work"] if len(samples) > MAX_IDLE_MINUTES else {}
    return [f"{name} has stalled at {count:g}" for name, count in samples[-1]["work"].items() if count == earlier.get(name, 0)]


def differences(acknowledged, unknown, arrivals, may_repeat=False):
    """Compares sets of records' numbers with a Counter of arrivals. A record whose write has an unknown outcome may arrive or not."""
    kinds = {
        "missing": acknowledged - arrivals.keys(),
        "unexpected": arrivals.keys() - acknowledged - unknown,
        "repeated": [number for number, count in arrivals.items() if count > 1 and not may_repeat],
    }
    return [f"{len(numbers)} {kind}, first {min(numbers)}" for kind, numbers in kinds.items() if numbers]
