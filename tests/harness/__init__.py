"""The harness of the suites console, deliveries, drills, examples, glue, links, relay and soak.

A suite finds it through `pythonpath` in its pytest.ini, and names `harness.fixtures` as a plugin in its conftest.py.
"""

from .cluster import SETTINGS, Cluster, Node, User, secret_file
from .metrics import metric, scrape
from .names import unique
from .paths import BINARY, CACHE, ROOT
from .ports import claim_ports
from .registry import register
from .visitor import segment, words
from .waiting import PATIENCE_S, eventually

__all__ = [
    "BINARY",
    "CACHE",
    "PATIENCE_S",
    "ROOT",
    "SETTINGS",
    "Cluster",
    "Node",
    "User",
    "claim_ports",
    "eventually",
    "metric",
    "register",
    "scrape",
    "secret_file",
    "segment",
    "unique",
    "words",
]
