"""`weir export` and `weir apply` carry the items of Apache Kafka to Weir."""

from harness.paths import ROOT

EVERYTHING = (ROOT / "cli/tests/commands/apply/everything.yaml").read_text()
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
SHARE_STATE = {f"share.coordinator.state.topic.{key}": 1 for key in ("num.partitions", "replication.factor", "min.isr")}


def test_an_applied_export_is_the_same_at_kafka_and_at_weir(new_kafka, new_cluster):
    exported = EVERYTHING
    for cluster in new_kafka(settings=SETTINGS | SHARE_STATE), new_cluster(settings=SETTINGS):
        cluster.shell("PASSWORD_ALICE=secret weir apply /dev/stdin", input=exported)
        exported = cluster.weir("export")
        assert exported == EVERYTHING
