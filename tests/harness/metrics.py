"""The metrics of a node."""

import re
from urllib.request import urlopen

from .waiting import PATIENCE_S


def scrape(node):
    with urlopen(f"http://{node.settings['http.listener']}/metrics", timeout=PATIENCE_S) as answer:
        return answer.read().decode()


def metric(node, name, label=""):
    """Returns the sum of the samples whose labels contain `label`."""
    return sum(map(float, re.findall(rf"^weir_{name}\b\S*{label}\S* (\S+)$", scrape(node), re.MULTILINE)))
