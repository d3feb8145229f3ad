"""The console's table of routes, read from its source."""

import re
from dataclasses import dataclass

from harness import ROOT, segment

ROW = re.compile(r'(View|Action)\s+"([^"]*)"\s+(\w+)(?:\((\w+)\))?\s+=>\s+[\w:]+')


@dataclass(frozen=True)
class Route:
    kind: str
    path: str
    rule: str
    operation: str | None

    def __str__(self):
        return self.path or "overview"

    def matches(self, path):
        return re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", f"/console/{self.path}".rstrip("/")), path)

    def address(self, names):
        """Fills in the path. The `{group}` of a queue is `names["queue"]`."""
        path = self.path.replace("queues/{group}", "queues/{queue}")
        return path.format_map({kind: segment(str(name)) for kind, name in names.items()})


def parse(source):
    table = re.sub(r"//.*", "", source.split("\nroutes! {")[1].split("\n}")[0])
    for row in filter(None, map(str.strip, table.split(";"))):
        found = ROW.fullmatch(row)
        assert found, f"a row needs a kind, a path, a rule and a handler: {row}"
        yield Route(*found.groups())


ROUTES = list(parse((ROOT / "services/console/src/routes.rs").read_text()))
VIEWS = [route for route in ROUTES if route.kind == "View"]
ACTIONS = [route for route in ROUTES if route.kind == "Action"]


def all_called(name, **others):
    """Returns the names for `Route.address` in a cluster where everything has one name."""
    kinds = ("topic", "group", "queue", "delivery", "link", "transaction", "subject", "user", "client", "dashboard")
    return dict.fromkeys(kinds, name) | {"broker": 1, "partition": 0, "offset": 0, "change": 1} | others
