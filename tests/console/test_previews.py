"""The forms of topics, groups, ACLs and quotas promise only what their actions do."""

from harness import eventually, unique
from scenes import commit


def test_the_preview_of_a_topic_rejects_more_replicas_than_brokers(laptop):
    topic, visitor = unique(), laptop.visitor()
    assert "replication factor" in visitor.preview("new-topic", name=topic, replicas=3)
    assert "weir topic create" in visitor.preview("new-topic", name=topic, replicas=1)
    assert visitor.get(f"topics/{topic}").status == 404


def test_a_reset_counts_only_the_offsets_that_the_log_has(laptop):
    topic, group, visitor = laptop.topic(partitions=3), unique(), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "partition": index % 2} for index in range(10)])
    commit(laptop, group, topic, [1, 99])
    visitor.act(f"topics/{topic}/trim", before=3, partition=0, sure=True)

    def effects(to):
        return [row["Effect"] for row in visitor.preview(f"groups/{group}/reset", to=to).rows("offsets")]

    eventually(lambda: effects("earliest") == ["skips only deleted records", "repeats 5"])
    assert effects("latest") == ["skips 2", "returns to the end"]
    assert "not counting 1 partition without a commit" in visitor.preview(f"groups/{group}/reset", to="latest", topic=topic)


def test_a_misspelt_topic_is_named_with_a_suggestion(laptop):
    topic, group, visitor = laptop.topic(), unique(), laptop.visitor()
    commit(laptop, group, topic, [0])
    expected = f"There is no topic {topic}x; did you mean {topic}"
    eventually(lambda: expected in visitor.preview(f"groups/{group}/reset", to="latest", topic=f"{topic}x"))
    assert expected in visitor.get(f"topics/{topic}x/change")


def test_a_topic_that_is_only_compacted_is_promised_no_deletion(laptop):
    topic, visitor = laptop.topic(settings={"cleanup.policy": "compact"}), laptop.visitor()
    assert "Nothing can be trimmed" in visitor.preview(f"topics/{topic}/trim", before="latest")
    limit, warning = {"retention.ms": "1h"}, "retention.ms deletes nothing"
    assert warning in visitor.preview(f"topics/{topic}/change", limit)
    assert warning in visitor.preview("new-topic", limit | {"cleanup.policy": "compact"}, name=unique())
    assert warning not in visitor.preview(f"topics/{topic}/change", limit | {"cleanup.policy": "compact,delete"})


def test_the_last_record_of_a_key_expires_under_both_policies(laptop):
    topic = laptop.topic(settings={"cleanup.policy": "compact,delete"})
    assert laptop.visitor().get(f"topics/{topic}").facts["Keeps"] == "at least the last record of each key, until it expires"


def test_a_name_at_the_start_of_a_notice_gets_no_capital(laptop):
    topic = laptop.topic()
    page = laptop.visitor().act(f"topics/{topic}/trim", before=9, sure=True)
    assert page.texts(".notice.bad p:not(.capital)")[0].startswith(f"{topic}-0")


def test_a_new_allow_names_the_deny_that_outranks_it(secured):
    name, visitor = unique("user"), secured.visitor()
    secured.weir("acl", "deny", name, "--consumer", "--topic", "shop.", "--prefix")
    secured.settle()
    warning = f"this ACL wins: deny User:{name} read on topic shop. (prefix)"
    cases = [("consumer", "shop.orders"), ("consumer", "*"), ("producer", "shop.orders"), ("consumer", "orders")]
    pages = [visitor.preview("new-acl", principal=name, operation=right, topic=topic) for right, topic in cases]
    assert [warning in page for page in pages] == [True, True, False, False]


def test_a_removal_names_the_acl_that_still_gives_the_right(secured):
    name, topic = unique("user"), unique()
    secured.weir("acl", "allow", name, "--consumer", "--topic", topic, "--topic", "*")
    secured.settle()
    fields = {"principal": f"User:{name}", "permission": "allow", "operation": "read", "topic": topic, "host": "*"}
    page = secured.visitor().get("acls/delete", fields)
    assert [f"still applies: allow User:{name} read on topic {it}" in page for it in ("*", topic)] == [True, False]


def test_a_quota_says_where_it_counts(laptop):
    page = laptop.visitor().preview("new-quota", {"for-client-id": "*"}, quota="producer_byte_rate", value="1MiB")
    assert "unless a more specific quota applies. Bytes written a second, at each broker." in page


def test_a_quota_for_a_name_with_a_star_is_no_pattern(laptop):
    names, visitor = [{"for-client-id": "app-*"}, {"for-user": "app-*"}, {"for-client-id": "*"}], laptop.visitor()
    pages = [visitor.preview("new-quota", it, quota="producer_byte_rate", value="1MiB") for it in names]
    assert ["applies only to the exact name" in page for page in pages] == [True, True, False]


def test_a_reset_says_that_it_leaves_out_partitions_without_an_offset(laptop):
    topic, group, visitor = laptop.topic(partitions=3), unique(), laptop.visitor()
    commit(laptop, group, topic, [0])
    remark = f"an offset in only 1 of 3 partitions of {topic}"
    eventually(lambda: remark in visitor.preview(f"groups/{group}/reset", to="earliest"))
    assert remark not in visitor.preview(f"groups/{group}/reset", to="earliest", topic=topic)
