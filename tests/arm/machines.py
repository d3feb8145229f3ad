"""Nodes of either architecture."""

import os
from contextlib import contextmanager
from pathlib import Path

from harness import BINARY, ROOT, Cluster

ARM_BINARY = Path(os.environ["WEIR_ARM_BINARY"])
COMMANDS = {"x86": BINARY, "arm": ROOT / "tests/arm/weir"}


def start(node, architecture):
    """Starts a node that has stopped. The cluster's commands have that architecture from now on."""
    node.cluster.binary = COMMANDS[architecture]
    node.start()


@contextmanager
def running(folder, architecture, variables=None, **options):
    """Yields a cluster whose nodes and commands have this architecture."""
    cluster = Cluster(folder, **options)
    cluster.binary = COMMANDS[architecture]
    for node in cluster.nodes.values():
        node.variables = variables or {}
    with cluster:
        yield cluster
