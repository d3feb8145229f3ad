"""Each source of credentials. The services that give tokens are stand-ins."""

import base64
import json

import pytest
from harness import eventually
from stand_in import StandIn, in_json
from stores import check

APPLICATION = {"AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "client"}


def assert_works(source, settings, variables=None):
    works, output = check(settings, variables)
    assert works and f"credentials: {source}" in output, output


def assert_fails(words, settings, variables=None):
    works, output = check(settings, variables)
    assert not works and words in output, output
    return output


def giving(token, seconds=3600):
    return StandIn(lambda _: in_json(access_token=token, expires_in=seconds))


def of_machine(service):
    return {"bucket.credentials": "instance-role", "bucket.credentials.endpoint": service.url}


def test_the_machine_is_not_asked_unless_the_setting_names_it(store):
    with giving(store.token) as machine:
        # The variables by which object_store would find the metadata service.
        variables = {"IDENTITY_ENDPOINT": machine.url} | dict.fromkeys(["GCE_METADATA_HOST", "GCE_METADATA_IP"], machine.url[7:])
        settings = store.place() | {"bucket.credentials.endpoint": machine.url}
        assert_fails("bucket.credentials=instance-role", settings, variables | APPLICATION)
        assert_works("keys", settings | store.keys, variables)
    assert machine.requests == []


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (in_json(access_token="hunter2\n", expires_in=60), "holds blanks"),
        (in_json(access_token="hunter2", expires_in=2**63 - 1), "no expires_in"),
        ((200, {}, b"hunter2"), "no access_token"),
        (in_json(400, error="invalid_request", error_description="Identity not found"), "Identity not found"),
    ],
)
def test_a_source_that_fails_is_named_and_no_other_is_tried(store, answer, words):
    with StandIn(lambda _: answer) as machine:
        assert_fails(words, store.place() | store.keys | of_machine(machine))


def test_a_sas_of_azure_has_its_permissions_and_is_never_shown(azure):
    assert_works("keys", azure.place(), {"AZURE_STORAGE_SAS_TOKEN": "?" + azure.sas()})
    output = assert_fails("cannot delete objects", azure.place() | {"bucket.azure.key": azure.sas("rwl")})
    assert "permissions rwdl" in output and "sig=" not in output
    assert_fails("403", azure.place() | {"bucket.azure.key": azure.sas() + "hunter2"})
    assert_fails("connection string", azure.place() | {"bucket.azure.key": "AccountName=a;AccountKey=hunter2"})
    assert_fails("copy it again", azure.place() | {"bucket.azure.key": "hunter2!"})
    assert_fails("abfss://CONTAINER@", azure.place() | {"bucket.url": azure.url("weir", "?sig=hunter2")})


def test_a_key_of_azure_is_replaced_without_a_restart(azure, new_cluster, tmp_path):
    (tmp_path / "key").write_text(base64.b64encode(bytes(64)).decode())
    provider = {"config.providers": "dir", "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider"}
    cluster = new_cluster(settings=azure.place() | provider | {"bucket.azure.key": f"${{dir:{tmp_path}:key}}"})
    assert "403" in cluster.weir("backup", "list", check=False).stderr
    (tmp_path / "key").write_text(azure.key)
    eventually(lambda: cluster.weir("backup", "list", check=False).returncode == 0)
    assert azure.key not in cluster.nodes[1].log() + cluster.weir("config", "get", "broker", 1, "bucket.azure.key")


def test_an_application_of_azure_signs_in_with_its_token_or_its_secret(azure_with_tokens, tmp_path):
    (tmp_path / "token").write_text("hunter2.a+b\n")
    with giving(azure_with_tokens.token) as entra:
        variables = APPLICATION | {"AZURE_AUTHORITY_HOST": entra.url + "/", "AZURE_FEDERATED_TOKEN_FILE": str(tmp_path / "token")}
        assert_works("web-identity", azure_with_tokens.place(), variables)
        assert_works("keys", azure_with_tokens.place(), variables | {"AZURE_CLIENT_SECRET": "hunter2&"})
        by_token, by_secret = entra.requests
        entra.answer = lambda request: in_json(401, error_description=f"{request.fields['client_assertion']} is unknown")
        assert_fails("[hidden] is unknown", azure_with_tokens.place(), variables)
        assert_fails("set both AZURE_TENANT_ID", azure_with_tokens.place(), variables | {"AZURE_TENANT_ID": ""})
    common = {"grant_type": "client_credentials", "client_id": "client", "scope": "https://storage.azure.com/.default"}
    kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
    assert by_token.path == "/tenant/oauth2/v2.0/token"
    assert by_token.fields == common | {"client_assertion": "hunter2.a+b", "client_assertion_type": kind}
    assert by_secret.fields == common | {"client_secret": "hunter2&"}


def test_a_machine_of_azure_has_the_chosen_identity(azure_with_tokens):
    with giving(azure_with_tokens.token, "3600") as machine:
        assert_works("instance-role", azure_with_tokens.place() | of_machine(machine) | {"bucket.azure.client.id": "client"})
    (request,) = machine.requests
    assert (request.path, request.headers["Metadata"]) == ("/metadata/identity/oauth2/token", "true")
    assert request.fields == {"api-version": "2018-02-01", "resource": "https://storage.azure.com/", "client_id": "client"}


def test_a_machine_of_google_renews_an_expired_token(google):
    with StandIn(lambda _: in_json(access_token=google.token, expires_in=3600 * (len(machine.requests) - 1))) as machine:
        assert_works("instance-role", google.place() | of_machine(machine))
    asked = [(request.path, request.headers["Metadata-Flavor"]) for request in machine.requests]
    assert asked == [("/computeMetadata/v1/instance/service-accounts/default/token", "Google")] * 2


def test_a_key_of_google_is_read_as_users_store_it(google, tmp_path):
    text = google.key_file.read_text()
    file = tmp_path / "key.json"
    named = {"GOOGLE_APPLICATION_CREDENTIALS": str(file)}
    file.write_text(text, "utf-8-sig", newline="\r\n")
    assert_works("keys", google.place(), named)
    file.write_text(text, "utf-16")
    assert_fails("UTF-8", google.place(), named)
    for content in (text, text.replace("\\n", "\n")):
        assert_works("keys", google.place(), {"WEIR_BUCKET_GOOGLE_KEY": content})
    assert "MII" not in assert_fails("content in bucket.google.key", google.place(), {"GOOGLE_APPLICATION_CREDENTIALS": text})
    assert_fails("path in bucket.google.key.file", google.place(), {"WEIR_BUCKET_GOOGLE_KEY": str(file)})
    assert_fails("cannot be read", google.place(), {"GOOGLE_APPLICATION_CREDENTIALS": str(tmp_path / "none")})
    for content, words in [(text[:500], "not JSON"), (text.replace("MII", ""), "no RSA key"), ('{"type": "hunter2"}', "its type")]:
        file.write_text(content)
        assert_fails(words, google.place(), named)
    google.write_key(file)
    assert_fails("its key are enabled", google.place(), named)


def test_a_federation_of_google_exchanges_its_token_and_may_act_as_a_service_account(google, tmp_path):
    def configured(**fields):
        common = {"type": "external_account", "audience": "//pool", "subject_token_type": "urn:jwt", "token_url": sts.url + "/v1/token"}
        return google.place() | {"bucket.google.key": json.dumps(common | fields)}

    file = tmp_path / "token"
    with giving(google.token) as sts, StandIn(lambda _: in_json(accessToken=google.token, expireTime="2099-01-01T00:00:00Z")) as iam:
        file.write_text("hunter2")
        assert_works("web-identity", configured(credential_source={"file": str(file)}))
        file.write_text('{"id": "hunter2"}')
        sts.answer = lambda _: in_json(access_token="federated", expires_in=3600)
        source = {"file": str(file), "format": {"type": "json", "subject_token_field_name": "id"}}
        assert_works("web-identity", configured(credential_source=source, service_account_impersonation_url=iam.url))
        assert_fails("credential_source is no file", configured(credential_source={"url": sts.url}))
    assert [(request.fields["subject_token"], request.fields["audience"]) for request in sts.requests] == [("hunter2", "//pool")] * 2
    assert [request.headers["Authorization"] for request in iam.requests] == ["Bearer federated"]
