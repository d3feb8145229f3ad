"""The rules that hold throughout a drill.

1. A record that existed anywhere still exists somewhere, unless the ledger has given it up.
2. While an acknowledged record cannot be read, `weir health` fails and names its topic.
3. No consumer gets a record twice, or one of an aborted transaction.
"""

import json

import load
from harness import eventually
from ledger import RECORD, of_topics, stored_in, summary, topic_of

# A file can be replaced between the listing of its folder and its reading.
MAX_SEARCHES = 3


class Broken(Exception):
    """A rule is broken. It is no AssertionError, so that no wait takes it for "not yet"."""


def judge(scene):
    """Checks every rule, and returns the unreadable records. The product has the tests' patience to notice them."""
    nothing_vanished(scene)
    unreadable = set()
    for cluster, expected in _duties(scene):
        if any(node.runs for node in cluster.brokers):
            unreadable |= _named_by_health(scene, cluster, expected)
    nothing_vanished(scene)
    if scene.key and unreadable & scene.ledger.existing:
        _restorable(scene, unreadable & scene.ledger.existing)
    return unreadable


def _duties(scene):
    """Returns each cluster with the records that it must serve."""
    ledger = scene.ledger
    moved = of_topics(ledger.readable, load.LINKED_TOPICS) if scene.has_failed_over else set()
    return [(scene.live, ledger.readable - moved), (scene.standby, ledger.copied | moved)]


def nothing_vanished(scene):
    if scene.key:
        if clear := stored_in(scene.files()):
            raise Broken(f"encrypted clusters have stored records in the clear: {summary(clear)}")
        return
    vanished = set(scene.ledger.existing)
    for _ in range(MAX_SEARCHES):
        vanished -= scene.stored()
        if not vanished:
            return
    raise Broken(f"rule 1: records are on no disk and in no bucket any more: {summary(vanished)}")


def _restorable(scene, records):
    """Rule 1 for encrypted records, which no search finds: the standby serves them, or a restore from a copy of the bucket.

    A topic without a backup cannot show its records that way. They stay due, so the cluster must serve them once it has recovered.
    """
    records = records - of_topics(scene.ledger.readable, load.UNSAVED_TOPICS) - load.read(scene.standby).keys()
    if not records:
        return
    trial = scene.new_cluster({"bucket.url": scene.site.new_bucket(copy_of=scene.bucket)}, "single")
    trial.start(*scene.restore_flags)

    def all_are_served():
        # The first read of the standby may have stalled.
        missing = records - load.read(trial).keys() - load.read(scene.standby).keys()
        assert not missing, summary(missing)
        return True

    try:
        eventually(all_are_served)
    except AssertionError as error:
        raise Broken(f"rule 1: no cluster and no restore serves {error}") from None
    trial.kill()


def served(scene, cluster, topics=load.TOPICS):
    """Returns the records that a consumer gets, and checks rule 3."""
    places = load.read(cluster, topics)
    if aborted := places.keys() & scene.ledger.aborted:
        raise Broken(f"rule 3: a consumer gets aborted records: {summary(aborted)}")
    if doubled := {record for record, found in places.items() if len(found) > 1}:
        raise Broken(f"rule 3: a consumer gets records twice: {summary(doubled)}")
    return set(places)


def _named_by_health(scene, cluster, expected):
    """Rule 2. Returns the records that cannot be read."""

    def attempt():
        unreadable = expected - served(scene, cluster)
        if unreadable:
            nothing_vanished(scene)
            health = cluster.health()
            # The screen shortens long lists of partitions.
            problems = _problems(cluster.weir("health", "-o", "json", check=False).stdout)
            unnamed = {record for record in unreadable if health.ok or topic_of(record) not in problems}
            assert not unnamed, f"{summary(unnamed)}. weir health ends with {health.status}: {health.text}"
            scene.say(f"unreadable and named: {summary(unreadable)}")
        return [unreadable]

    try:
        return eventually(attempt)[0]
    except AssertionError as error:
        name = "the standby" if cluster is scene.standby else "the live cluster"
        raise Broken(f"rule 2: records of {name} cannot be read, and health does not name them: {error}") from None


def _problems(report):
    """Returns the texts of the failed checks in the JSON of `weir health`. A note names nothing as unreadable."""
    checks = json.loads(report)["checks"] if report.startswith("{") else []
    return str([check for check in checks if check["verdict"] == "problem"])


def applications_went_on(scene):
    """Checks that the queue hands out every readable job, and that the delivery has every readable record of its topic."""
    jobs = of_topics(scene.ledger.readable, [load.QUEUE])

    def work():
        output = scene.live.weir("consume", "--queue", load.QUEUE, "--exit-at-end")
        scene.worked_jobs.update(RECORD.findall(output.encode()))
        assert jobs <= scene.worked_jobs, f"the queue does not hand out {summary(jobs - scene.worked_jobs)}"
        return True

    eventually(work)
    scene.until_delivered(scene.ledger.readable)
    if aborted := stored_in(scene.delivered.rglob("*.jsonl")) & scene.ledger.aborted:
        raise Broken(f"rule 3: the delivery has aborted records: {summary(aborted)}")
