"""AWS's side: moto as the API of Glue on loopback, and AWS's own serializer for Java."""

import json
import os
import subprocess
import threading

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import CACHE, unique
from moto.core.responses import ActionResult
from moto.glue.responses import GlueResponse
from moto.server import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response


def list_schemas(self):
    """moto lacks this action. A page has two schemas, so that most lists have several."""
    name = self.glue_backend.get_registry(self._get_param("RegistryId"))["RegistryName"]
    names = list(self.glue_backend.registries[name].schemas)
    start = int(self._get_param("NextToken") or 0)
    more = {"NextToken": str(start + 2)} if names[start + 2 :] else {}
    return ActionResult({"Schemas": [{"SchemaName": it} for it in names[start : start + 2]], **more})


GlueResponse.list_schemas = list_schemas


def is_signed(request):
    """Whether a request has the signature that botocore gives it with the keys of the tests. moto checks none."""
    names = request.headers["Authorization"].partition("SignedHeaders=")[2].partition(",")[0].split(";")
    copy = AWSRequest("POST", request.url, {name: request.headers[name] for name in names}, request.get_data())
    copy.context["timestamp"] = request.headers["X-Amz-Date"]
    keys = Credentials(*(os.environ[f"AWS_{name}"] for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN")))
    signer = SigV4Auth(keys, "glue", os.environ["AWS_REGION"])
    signature = signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy)
    return request.headers["Authorization"].endswith(signature) and request.headers.get("X-Amz-Security-Token") == keys.token


class Glue:
    """moto, behind a check of signatures. It throttles the next `throttled` requests."""

    def __init__(self):
        self.throttled = 0
        self.requests = 0
        self._moto = DomainDispatcherApplication(create_backend_app)
        self._server = make_server("127.0.0.1", 0, Request.application(self._answer), threaded=True)
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        self.client = boto3.client("glue", endpoint_url=self.url, region_name=os.environ["AWS_REGION"])

    def _answer(self, request):
        self.requests += 1
        if not is_signed(request):
            message = f"The signature does not match.\n\nThe request should have been\n{request.headers}"
            return Response(json.dumps({"__type": "InvalidSignatureException", "message": message}), 400)
        if self.throttled:
            self.throttled -= 1
            return Response(json.dumps({"__type": "ThrottlingException", "Message": "Rate exceeded"}), 400)
        again = Request.from_values(method="POST", base_url=request.url_root, headers=list(request.headers), data=request.get_data())
        return Response.from_app(self._moto, again.environ, buffered=True)

    def __enter__(self):
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()


class Serializer(subprocess.Popen):
    """Serializer.java."""

    def __init__(self, url):
        path = f"{CACHE}/glue-java/lib/*:{CACHE}/glue-java/classes"
        command = ["java", "-XX:TieredStopAtLevel=1", "-cp", path, "Serializer", url]
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def serialize(self, **request):
        print(json.dumps(request), file=self.stdin, flush=True)
        answer = self.stdout.readline()
        assert answer, "the serializer has failed"
        return bytes.fromhex(answer)


class Registry:
    """A registry in Glue. `source` is its name for `weir schema import`."""

    def __init__(self, glue, serializer):
        self.name = unique("registry")
        self.source = f"glue:{self.name}"
        self._serializer = serializer
        glue.client.create_registry(RegistryName=self.name)

    def serialize(self, name, kind, schema, value, message="", compression="NONE"):
        """Returns the bytes of a value, and registers its schema under `name`. A Protobuf value is in the text format."""
        schema, value = (it if isinstance(it, str) else json.dumps(it) for it in (schema, value))
        return self._serializer.serialize(
            registry=self.name, name=name, format=kind, schema=schema, value=value, message=message, compression=compression
        )
