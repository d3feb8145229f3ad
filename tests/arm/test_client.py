"""librdkafka at a node for aarch64, with TLS and SCRAM."""

import pytest
from machines import running
from workload import CODECS, Topic


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running(tmp_path_factory.mktemp("client"), "arm", secured=True) as cluster:
        yield cluster


@pytest.mark.parametrize("codec", CODECS[1:])
def test_every_codec_is_converted_to_that_of_the_topic(cluster, codec):
    topic = Topic(cluster, {"compression.type": codec})
    for sent in CODECS:
        topic.write(sent)
    topic.check()


def test_only_committed_transactions_are_read(cluster):
    topic = Topic(cluster)
    topic.transact()
    topic.check()


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_continues_at_its_offset(cluster, protocol):
    topic = Topic(cluster)
    for _ in range(2):
        known = len(topic.records)
        topic.write()
        assert topic.consume(protocol) == topic.records[known:]
