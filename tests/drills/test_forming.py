"""A topic that is asked for while a node of three is still missing gets three replicas."""

import json

from confluent_kafka import KafkaError
from harness import eventually


def test_no_topic_is_created_with_fewer_replicas_while_a_cluster_forms(site):
    cluster = site.cluster(nodes=3, settings={"auto.create.topics.enable": "true"})
    first, second, late = cluster.nodes.values()
    file = cluster.folder / "shop.yaml"
    file.write_text(json.dumps({"set": "shop", "topics": [{"name": "declared"}]}))
    first.launch("--apply", file)
    second.launch()
    eventually(first.is_ready)
    eventually(second.is_ready)
    producer = cluster.producer({"bootstrap.servers": first.address})
    assert producer.list_topics("automatic").topics["automatic"].error.code() == KafkaError.LEADER_NOT_AVAILABLE
    assert "still forming" in cluster.weir("topic", "create", "early", check=False).stderr
    cluster.weir("topic", "create", "chosen", "--replication-factor", 2)
    late.start()
    cluster.weir("topic", "create", "early")
    cluster.write("automatic", [b"record"])
    for topic in ["declared", "__weir_apply", "automatic", "early"]:
        assert len(eventually(lambda topic=topic: cluster.partitions(topic))[0]["replicas"]) == 3
