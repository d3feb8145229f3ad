"""A user's REST catalog for the `answer` of an Endpoint. PyIceberg checks and applies each commit, and numbers the fields anew."""

import json
import threading

from pyiceberg.catalog.rest import CreateTableRequest, RestCatalog
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.serializers import ToOutputFile
from pyiceberg.table import CommitTableRequest
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata

PREFIX = "catalogs/a%3Ab"


def refusal(status, kind, message="no"):
    return status, {"error": {"message": message, "type": kind, "code": status}}


class Lake:
    """Has at most one table."""

    def __init__(self, s3):
        self.s3, self.place, self.lock = s3, s3.place(), threading.Lock()
        self.has_namespace, self.metadata, self.version = False, None, 0

    def table(self, url, name):
        assert self.metadata, "no table yet"
        return RestCatalog("lake", uri=url, **self.s3.properties).load_table(name)

    def __call__(self, call):
        if call.path.startswith("/v1/config"):
            return 200, {"defaults": {"prefix": "other"}, "overrides": {"prefix": PREFIX}}
        assert call.path.startswith(f"/v1/{PREFIX}/namespaces"), call.path
        with self.lock:
            return self._answer(call, call.path.partition("?")[0].split("/")[5:])

    def _answer(self, call, path):
        match call.method, path:
            case "POST", []:
                self.has_namespace = True
                return 200, call.body
            case _ if not self.has_namespace:
                return refusal(404, "NoSuchNamespaceException")
            case "GET", [namespace]:
                return 200, {"namespace": [namespace], "properties": {}}
            case "POST", [_, "tables"] if self.metadata:
                return refusal(409, "AlreadyExistsException")
            case "POST", [_, "tables"]:
                new = CreateTableRequest.model_validate({"location": self.place, "write-order": None} | call.json())
                self.store(new_table_metadata(new.table_schema, new.partition_spec, UNSORTED_SORT_ORDER, new.location, new.properties))
            case _ if not self.metadata:
                return refusal(404, "NoSuchTableException")
            case "DELETE", _:
                self.metadata = None
                return 204, b""
            case "POST", [namespace, "tables", name]:
                commit = CommitTableRequest.model_validate(call.json() | {"identifier": {"namespace": [namespace], "name": name}})
                try:
                    for requirement in commit.requirements:
                        requirement.validate(self.metadata)
                except CommitFailedException:
                    return refusal(409, "CommitFailedException")
                self.store(update_table_metadata(self.metadata, commit.updates))
        return 200, {"metadata-location": self.file, "metadata": json.loads(self.metadata.model_dump_json())}

    def store(self, metadata):
        self.version += 1
        self.file = f"{metadata.location}/metadata/v{self.version}.metadata.json"
        ToOutputFile.table_metadata(metadata, PyArrowFileIO(self.s3.properties).new_output(self.file), overwrite=True)
        self.metadata = metadata
