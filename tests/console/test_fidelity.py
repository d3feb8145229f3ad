"""The console shows the bytes that are stored and writes those that are typed, where other consoles have failed to."""

from scenes import register
from test_pitfalls import DECIMAL, avro_record, found, topic_with
from test_record_writes import stored


def page_of(cluster, record, **fields):
    return cluster.visitor().get(f"topics/{topic_with(cluster, [record])}/records/0/0", fields)


def test_headers_that_are_typed_as_an_object_do_not_become_a_name(laptop):
    topic = laptop.topic()
    assert "not an object of JSON" in laptop.visitor().act(f"topics/{topic}/write", {"value": "v", "headers": '{"trace": "7"}'})
    assert not stored(laptop, topic)


def test_a_typing_error_does_not_become_part_of_a_header_name(laptop):
    topic = laptop.topic()
    for line, remedy in {"b = c": "without blanks", "a=1\n b": "without blanks", "token: YQ==": "not NAME: VALUE"}.items():
        assert remedy in laptop.visitor().act(f"topics/{topic}/write", {"value": "v", "headers": line})
    assert not stored(laptop, topic)


def test_reformatted_json_says_so_and_a_key_keeps_its_blanks(laptop):
    record = {"key": '{"id":1}', "value": '{"a":\n\n1}'}
    page = page_of(laptop, record)
    assert page.text.count("reformatted") == 1 and page.select("#key pre")[0].text == record["key"]
    assert page_of(laptop, record, **{"as": "text"}).select("#value pre")[0].text == record["value"]


def test_the_chosen_decoder_stays_on_the_way_to_a_partition(laptop):
    page = page_of(laptop, b"\x3f\xc0\0\0", value_as="float")
    assert [row["Value"] for row in laptop.visitor().get(page.link("From here on")).rows("records")] == ["1.5"]


def test_line_breaks_make_no_text_binary(laptop):
    assert page_of(laptop, "a\nb\nc\n").select("#value pre")[0].text == "a\nb\nc\n"


def test_a_letter_of_another_charset_is_a_declared_escape(laptop):
    page = page_of(laptop, "un café noir".encode("latin-1"))
    assert page.texts("#value pre") == [r"un caf\xe9 noir"] and "shown as escapes" in page


def test_an_empty_key_and_no_key_look_different(laptop):
    topic = topic_with(laptop, [{"key": key, "value": "v"} for key in ("", None)])
    assert [row["Key"] for row in laptop.visitor().get(f"topics/{topic}/records").rows("records")] == ["–", "empty"]


def test_null_has_no_size_and_deletes_nothing_without_a_key(laptop):
    path, visitor = f"topics/{topic_with(laptop, [None])}/records", laptop.visitor()
    assert [row["Size"] for row in visitor.get(path).rows("records")] == ["0 B"]
    assert "it deletes" not in visitor.get(f"{path}/0/0")


def test_binary_numbers_in_headers_are_readable(laptop):
    page = page_of(laptop, {"value": "v", "headers": {"int": (3).to_bytes(4, "big"), "long": (70_000).to_bytes(8, "big")}})
    assert page.texts("#headers dd") == ["3", "70000"]


def test_a_whole_number_is_scaled_for_a_decimal_and_a_finer_one_is_rejected(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    register(laptop, f"{topic}-value", avro_record("Fee", amount=DECIMAL))
    assert [visitor.act(f"topics/{topic}/write", value=f'{{"amount":{it}}}').status for it in ("7", "7.001")] == [200, 400]
    assert found(laptop, topic) == ['{"amount":7.00}']


def test_avro_is_not_called_json(laptop):
    topic = laptop.topic()
    schema_id = register(laptop, f"{topic}-value", avro_record("Fee", id="int"))
    assert f"avro schema {schema_id}" in laptop.visitor().act(f"topics/{topic}/write", value='{"id":1}').text.lower()


def test_a_topic_that_is_named_like_a_file_has_its_page(laptop):
    stem = laptop.topic()
    for topic in (f"{stem}.json", f"{stem}.css"):
        laptop.weir("topic", "create", topic)
        assert topic in laptop.visitor().wait_for(f"topics/{topic}").texts("h1")[0]
