"""Habits of the real stores that the emulators lack, and that have broken other programs. A front adds them."""

import json
import re
from itertools import permutations
from urllib.parse import unquote, urlencode

import pytest
from harness import eventually
from stand_in import StandIn, error
from stores import check

# A token of a page is opaque, and needs escapes.
TOKEN = "2!+/=%41"


def check_behind(store, front):
    """Checks the bucket through `front`, which gets each request and a function that passes a request on."""

    def passed(request):
        if hasattr(store, "sas"):
            return store.call(request.method, request.target, request.body, dict(request.headers))
        return store.front(request)

    # A SAS does not sign the query, so a front may change that.
    keys = {"bucket.azure.key": store.sas()} if hasattr(store, "sas") else store.keys
    with StandIn(lambda request: front(request, passed)) as server:
        endpoint = re.sub("http://[^/]+", server.url, store.endpoint)
        return check(store.place() | keys | {"bucket.endpoint": endpoint})


def is_listing(request):
    return request.method == "GET" and "prefix" in request.fields


def page(request, passed):
    """One page of a listing. The first is empty, and each other has one object."""
    fields = request.fields
    is_azure = "restype" in fields
    asked, entry, given = ("marker", "Blob", "NextMarker") if is_azure else ("continuation-token", "Contents", "NextContinuationToken")
    number = int(fields.pop(asked, "0").removeprefix(TOKEN))
    request.target = f"{request.path}?{urlencode(fields)}"
    pages = ["", *re.findall(f"<{entry}>.*?</{entry}>", passed(request)[2].decode(), re.DOTALL)]
    token = f"<{given}>{TOKEN}{number + 1}</{given}>" if number + 1 < len(pages) else f"<{given}/>"
    form = "<EnumerationResults><Blobs>{}</Blobs>{}</EnumerationResults>" if is_azure else "<ListBucketResult>{}{}</ListBucketResult>"
    return 200, {}, form.format(pages[number], token).encode()


def test_a_listing_goes_on_after_an_empty_page_and_to_its_last(store):
    tokens = []

    def front(request, passed):
        if not is_listing(request):
            return passed(request)
        tokens.extend(value for value in request.fields.values() if value.startswith(TOKEN))
        return page(request, passed)

    works, output = check_behind(store, front)
    assert works and tokens == [f"{TOKEN}{number}" for number in (1, 2, 3, 4)], output


@pytest.mark.parametrize(
    ("spoilt", "words"),
    [
        (lambda _: error(503, "ServerBusy"), "overloaded"),
        (lambda body: (200, {}, body.partition(b"<Next")[0]), "not understood"),
    ],
    ids=["refused", "cut"],
)
def test_a_listing_with_a_bad_page_fails_and_is_not_taken_for_complete(store, spoilt, words):
    def front(request, passed):
        if not is_listing(request):
            return passed(request)
        is_bad = f"{TOKEN}2" in request.fields.values()
        answer = page(request, passed)
        return spoilt(answer[2]) if is_bad else answer

    works, output = check_behind(store, front)
    assert not works and words in output and "sig=" not in output, output


def test_an_upload_or_a_deletion_whose_answer_is_lost_is_repeated(store):
    seen = set()

    def front(request, passed):
        answer = passed(request)
        if request.method == "GET" or request.method in seen:
            return answer
        seen.add(request.method)
        return error(500, "InternalError")

    works, output = check_behind(store, front)
    assert works and seen == {"PUT", "DELETE"}, output


def test_an_upload_has_a_length_and_no_encoding_that_a_store_would_undo(store):
    def front(request, passed):
        is_plain = "Content-Length" in request.headers and "Content-Encoding" not in request.headers
        return passed(request) if is_plain or request.method != "PUT" else error(411, "MissingContentLength")

    works, output = check_behind(store, front)
    assert works, output


def test_a_directory_of_a_hierarchical_namespace_is_no_object(azure):
    properties = "<Last-Modified>Mon, 01 Jan 2024 00:00:00 GMT</Last-Modified><Content-Length>0</Content-Length><Content-Type/>"

    def front(request, passed):
        answer = passed(request)
        if not is_listing(request):
            return answer
        name = request.fields["prefix"] + "a"
        blob = f"<Blob><Name>{name}</Name><Properties>{properties}<ResourceType>directory</ResourceType></Properties></Blob>"
        return 200, {}, answer[2].replace(b"<Blobs/>", b"<Blobs></Blobs>").replace(b"<Blobs>", f"<Blobs>{blob}".encode())

    works, output = check_behind(azure, front)
    assert works, output


def test_a_sas_with_a_plus_works_with_and_without_its_escapes(azure):
    sas = next(it for it in map(azure.sas, map("".join, permutations("rwdl"))) if "%2B" in it)
    for written in (sas, "?" + unquote(sas)):
        works, output = check(azure.place() | {"bucket.azure.key": written})
        assert works, output


def test_the_hint_of_a_table_follows_a_commit_although_google_throttles_its_rewrite(google, new_cluster):
    refusals = [error(429, "SlowDown")] * 3
    rows_arrived = []

    def front(request):
        if request.method == "PUT" and b"total-records" in request.body:
            rows_arrived.append(True)
        is_hint = request.method == "PUT" and unquote(request.path).endswith("version-hint.text")
        return refusals.pop() if is_hint and rows_arrived and refusals else google.front(request)

    def is_current():
        url = json.loads(cluster.visitor().get("/iceberg/v1/namespaces/weir/tables/orders").html)["metadata-location"]
        folder, _, file = url.removeprefix("gs://weir/").rpartition("/")
        return google.object("GET", "weir", f"{folder}/version-hint.text").decode() + ".metadata.json" == file

    with StandIn(front) as server:
        cluster = new_cluster(settings=google.place() | google.keys | {"bucket.endpoint": server.url})
        topic = cluster.topic()
        cluster.produce(topic, ['{"n": 1}'])
        cluster.weir("delivery", "create", "orders", "--topic", topic, "--table", "--table-name", "orders", "--interval", "1s")
        eventually(lambda: not refusals and is_current())
        cluster.nodes[1].stop()
