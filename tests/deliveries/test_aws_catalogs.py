"""The documented rules of Glue, S3 Tables and Polaris, in front of the catalog of the tests."""

import json
from urllib.parse import urlsplit

import pytest
from harness import eventually, unique
from lake import refusal
from rig import described
from test_other_catalog import NAME, Scene


def glue(lake):
    def answer(call):
        if call.method == "POST" and call.path.endswith("/tables") and "location" not in call.json():
            return refusal(400, "InvalidInputException", "a table needs a location")
        return refusal(400, "InvalidInputException") if "purgeRequested=true" in call.path else lake(call)

    return answer


def polaris(lake):
    return lambda call: refusal(403, "ForbiddenException") if "purgeRequested=true" in call.path else lake(call)


def delete(scene, **options):
    return scene.cluster.weir("delivery", "delete", scene.topic, "--purge", "--yes", **options)


def own_files(scene, place):
    return [name for name in scene.s3.names(place) if "/weir-" in name.removeprefix(place)]


def test_glue_gets_a_location_in_the_clusters_bucket(new_cluster, s3, new_endpoint):
    settings = s3.settings()
    scene = Scene(new_cluster(settings=settings), s3, new_endpoint)
    scene.front.answer = glue(scene.lake)
    scene.write()
    options = ["--table", "--table-name", NAME, "--interval", "1s", "--catalog", scene.front.url]
    scene.cluster.weir("delivery", "create", scene.topic, *options)
    scene.delivered()
    assert scene.lake.metadata.location == f"{settings['bucket.url']}/tables/{NAME}"


def test_without_a_bucket_the_advice_for_glue_names_the_option(laptop, s3, new_endpoint):
    scene = Scene(laptop, s3, new_endpoint)
    scene.front.answer = glue(scene.lake)
    scene.create(check=False)
    scene.shows("create it with --to")


@pytest.mark.parametrize("rules", [glue, polaris])
def test_a_purge_deletes_weirs_files_itself_if_the_catalog_will_not(laptop, s3, new_endpoint, rules):
    store = new_endpoint(lambda call: call.forward(s3.url))
    scene, place = Scene(laptop, s3, new_endpoint), s3.place()
    scene.front.answer = rules(scene.lake)
    scene.write()
    scene.create("--to", place, endpoint=store.url)
    scene.delivered()
    s3.files.open_output_stream(f"{place}/data/theirs".removeprefix("s3://")).close()
    store.answer = lambda _: (403, b"")
    assert delete(scene, check=False).returncode == 1 and scene.lake.metadata is None and own_files(scene, place)
    store.answer = lambda call: call.forward(s3.url)
    delete(scene)
    assert not own_files(scene, place) and f"{place}/data/theirs" in s3.names(place)


@pytest.mark.parametrize("kept_by", ["a rename", "gc.enabled"])
def test_a_purge_leaves_the_files_that_another_table_may_use(laptop, s3, new_endpoint, kept_by):
    scene = Scene(laptop, s3, new_endpoint)
    scene.write()
    scene.create()
    scene.delivered()
    if kept_by == "gc.enabled":
        scene.change(lambda table: table.transaction().set_properties({"gc.enabled": "false"}).commit_transaction())
    scene.front.answer = polaris(scene.lake)
    laptop.weir("delivery", "delete", scene.topic, "--yes")
    if kept_by == "a rename":
        scene.lake.metadata = None
    delete(scene)
    assert scene.lake.metadata is None and own_files(scene, scene.lake.place)


def test_s3_tables_gets_no_listing_no_deletion_and_no_capital(laptop, s3, new_endpoint):
    bucket, refused = f"{unique('own')}--table-s3", []
    s3.files.create_dir(bucket)

    def storage(call):
        if call.method in ("POST", "DELETE") or urlsplit(call.path).path.strip("/") == bucket:
            refused.append(call)
            return 405, b""
        return call.forward(s3.url)

    scene = Scene(laptop, s3, new_endpoint)
    scene.lake.place = f"s3://{bucket}"
    scene.write(buyerId=7, buyerid=8, home={"zipCode": "a"})
    scene.create("--keep-snapshots", "1s", endpoint=new_endpoint(storage).url)
    row = scene.delivered()[0]
    assert (row["buyerid"], row["buyerid_2"], row["home"]) == (7, 8, {"zipcode": "a"})

    laptop.produce(scene.topic, [{"key": "ann", "value": '{"id": -1, "buyerId": 9}'}])
    eventually(lambda: scene.table().scan("buyerid = 9").to_arrow().num_rows)
    erased = laptop.weir("delivery", "erase", scene.topic, "--key", "ann", "--wait", "30s", "-o", "json", check=False)
    assert json.loads(erased.stdout)["erasure"]["state"] == "incomplete" and "until S3 Tables removes them" in erased.stderr
    scene.write()
    scene.delivered()
    eventually(lambda: len(scene.table().snapshots()) == 1)
    assert not described(laptop, scene.topic)["obstacles"]
    delete(scene)
    assert scene.lake.metadata is None and not refused
