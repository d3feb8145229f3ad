"""Subjects, their versions and differences, and the actions."""

import json

import pytest
from harness import eventually, segment, unique
from scenes import call, register

NOTE = {"name": "note", "type": "string", "default": "it's"}
COUNT = {"name": "count", "type": "int"}


def order(*fields, **more):
    return json.dumps({"type": "record", "name": "Order", "fields": [*fields, {"name": "id", "type": "long"}], **more}, indent=1)


def subject_with(cluster, *schemas):
    subject = unique("subject")
    for schema in schemas:
        register(cluster, subject, schema)
    return subject


def test_looking_and_previews_create_no_topic(new_cluster):
    cluster = new_cluster()
    topic, visitor = cluster.topic(), cluster.visitor()
    assert "No schemas to show" in visitor.get("schemas") and "No schema" in visitor.get(f"topics/{topic}")
    assert [visitor.get(path).status for path in ("schemas/x", "schemas/x/difference", "compatibility")] == [404, 404, 200]
    fields = {"subject": f"{topic}-value", "schema": order()}
    assert "is valid" in visitor.preview("new-schema", fields)
    assert set(cluster.producer().list_topics().topics) == {topic}
    assert "Version 1" in visitor.act("new-schema", fields)
    assert visitor.get(f"topics/{topic}").rows("subjects")[0]["Subject"] == f"{topic}-value"


def test_any_two_versions_differ_as_the_command_says(laptop):
    subject, visitor = subject_with(laptop, order(COUNT), order(), order(NOTE)), laptop.visitor()
    page = visitor.get(f"schemas/{subject}/difference", old=1, new=3)
    assert page.select(".difference")[0].get_text() in page.run_command()
    assert "count" in page.texts("del")[0] and "note" in page.texts("ins")[0]
    assert "version 3 reads the records of version 1" in page and "version 1 may fail to read the records of version 3" in page
    path = f"schemas/{subject}/difference"
    assert visitor.get(path).commands == [f"weir schema diff {subject} 2 3"]
    assert "the same" in visitor.get(path, old=3) and "No earlier version" in visitor.get(path, new=1)
    assert [visitor.get(path, old=old).status for old in (9, "x")] == [404, 400]
    assert "count" in visitor.get(f"schemas/{subject}", version=1).run_command()


def test_the_preview_judges_by_the_level_of_the_subject(laptop):
    subject, visitor = subject_with(laptop, order()), laptop.visitor()
    assert '"Order"' in visitor.get("new-schema", subject=subject).texts("[name=schema]")[0]
    fields = {"subject": subject, "schema": order(COUNT)}
    reasons = visitor.preview("new-schema", fields).texts("#plan .notice.bad")[0]
    assert "count" in reasons and "compared with version 1 by the level BACKWARD" in reasons and "errorType" not in reasons
    assert visitor.act("new-schema", fields).status == 400

    path = f"schemas/{subject}/compatibility"
    assert "Upgrade producers first" in visitor.act(path, level="forward").facts["Compatibility"]
    assert visitor.act("new-schema", fields).path.endswith("version=2")
    assert "version 3" in visitor.preview("new-schema", fields, schema=order(COUNT, NOTE)).run_command()
    visitor.preview(path, level="full_transitive").run_command()
    assert visitor.get("schemas", q=subject).rows("subjects")[0]["Compatibility"] == "full, transitive"
    assert "backward (inherited)" in visitor.act(path, level="inherited")


def test_the_preview_says_with_which_versions_it_has_compared(laptop):
    subject, visitor = subject_with(laptop, order(COUNT), order()), laptop.visitor()
    assert "no live version" in visitor.preview("new-schema", subject=unique(), schema=order())
    for level, scope in (("backward", "version 2 only"), ("backward_transitive", "all live versions"), ("none", "is not checked")):
        visitor.act(f"schemas/{subject}/compatibility", level=level)
        assert scope in visitor.preview("new-schema", subject=subject, schema=order(NOTE))


def test_the_default_level_applies_to_subjects_without_their_own(new_cluster):
    cluster = new_cluster()
    subject_with(cluster, order())
    assert cluster.visitor().act("compatibility", level="none").rows("subjects")[0]["Compatibility"] == "none"


def test_a_reference_is_shown_at_both_ends_and_keeps_its_target(laptop):
    money, bill, visitor = unique("money"), unique("bill"), laptop.visitor()
    register(laptop, money, 'syntax = "proto3"; message Money { int64 cents = 1; }', "PROTOBUF")
    schema = 'syntax = "proto3";\r\nimport "money.proto";\r\nmessage Bill { Money sum = 1; }'
    fields = {"subject": bill, "type": "PROTOBUF", "schema": schema, "references": f"money.proto={money}"}
    page = visitor.act("new-schema", fields)
    assert page.rows("references") == [{"Subject": money, "Version": "1", "Relation": "used here as money.proto"}]
    assert "already" in visitor.preview("new-schema", fields).run_command()
    assert visitor.get(page.link(money)).rows("references")[0]["Subject"] == bill
    assert visitor.act(f"schemas/{money}/delete", permanent="on", sure=True).status == 422


def test_a_deletion_asks_first_and_is_soft_unless_it_is_for_good(laptop):
    subject, visitor = subject_with(laptop, order(COUNT), order(), order(NOTE)), laptop.visitor()
    path = f"schemas/{subject}/delete"
    laptop.shell(visitor.act(path, version=1, permanent="on").commands[0] + " --yes")
    rows = visitor.act(path, version=3, sure=True).rows("versions")
    assert [row["Version"] for row in rows] == ["Version 3 deleted", "Version 2 shown"]
    visitor.act(path, sure=True)
    assert not visitor.get("schemas", q=subject).rows("subjects") and visitor.get("schemas", q=subject, show="deleted").rows("subjects")
    for gone in (subject, subject_with(laptop, order())):
        visitor.act(f"schemas/{gone}/delete", permanent="on", sure=True)
        assert visitor.get(f"schemas/{gone}").status == 404


def test_a_schema_stays_text_is_cut_and_hides_its_sensitive_properties(laptop):
    subject, visitor = unique("<i>a/b"), laptop.visitor()
    register(laptop, subject, order())
    metadata = {"properties": {"owner": "sales", "token": "hunter2"}, "sensitive": ["token"]}
    schema = order(doc="<script>\u202e" + "x" * 500_000)
    call(laptop, f"/subjects/{segment(subject).replace('~', '%')}/versions", {"schema": schema, "metadata": metadata})
    for tab in ("", "/difference"):
        page = visitor.get(f"schemas/{segment(subject)}{tab}")
        assert "<script>" in page and "sales" in page and not page.select("main :is(script, i)")
        assert "\u202e" not in page.html and "hunter2" not in page.html and len(page.body) < 110_000


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"schema": "{"}, "Invalid schema"),
        ({"schema": "[" * 100_000}, "Invalid schema"),
        ({"type": "XML"}, "avro, protobuf or json"),
        ({"references": "money"}, "NAME=SUBJECT"),
        ({"references": "a=nowhere:1"}, "nowhere"),
        ({"subject": " "}, "Name a subject"),
    ],
)
def test_bad_input_is_refused_with_its_cause(laptop, fields, cause):
    page = laptop.visitor().act("new-schema", {"subject": unique(), "schema": order(), **fields})
    assert page.status in (400, 422) and cause in page.texts("[role=alert]")[0], page


def test_subjects_follow_the_rights_on_their_topics(secured):
    read, known, hidden = (subject_with(secured, order()) for _ in range(3))
    visitor = secured.visitor(secured.user(f"--topic {read} --operation read", f"--topic {known} --operation describe"))
    eventually(lambda: {it["Subject"]: it["Type"] for it in visitor.get("schemas").rows("subjects")} == {read: "Avro", known: "–"})
    assert not visitor.get(f"schemas/{read}").select(".top .button")
    assert visitor.get("new-schema", subject=hidden).texts("[name=schema]") == [""]
    assert visitor.act("new-schema", subject=read, schema=order(NOTE)).status == 403


def test_the_filter_finds_a_subject_by_the_id_of_any_version(new_cluster):
    cluster = new_cluster()
    versions = [("orders", order()), ("orders", order(NOTE)), ("counts", order(COUNT))]
    ids = [(subject, register(cluster, subject, schema)) for subject, schema in versions]
    for subject, number in ids:
        assert [row["Subject"] for row in cluster.visitor().get("schemas", q=number).rows("subjects")] == [subject]
    assert "not every column" in cluster.visitor().get("schemas", q="backward")
