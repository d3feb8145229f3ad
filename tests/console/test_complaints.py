"""The complaints of users about other Kafka consoles. A test that answers one is marked with its number."""

import re
from pathlib import Path

COMPLAINTS = {
    1: "A search is slow, or never ends.",
    2: "A search gives up silently, and finds nothing.",
    3: "64-bit numbers are rounded.",
    4: "The count of records is wrong with compaction or transactions.",
    5: "Lag never reaches 0 behind a transaction marker.",
    6: "Lag and traffic over time need Grafana.",
    7: "Nothing tells which clients write to a topic.",
    8: "A record cannot be sent again, edited or not.",
    9: "Dead letters cannot be moved back, many at once.",
    10: "Records cannot be exported and imported.",
    11: "All users share one Kafka login and its ACLs.",
    12: "Several users and single sign-on need more servers.",
    13: "Lists take a minute with 1,000 topics.",
    14: "The oldest records of a compacted topic never come.",
    15: "The topic list lacks readers and their lag, and records lack a histogram of time.",
}


def test_every_complaint_has_a_test():
    sources = "".join(file.read_text() for file in Path(__file__).parent.glob("test_*.py"))
    marked = set(map(int, re.findall(r"^\s*@pytest\.mark\.complaint\((\d+)\)", sources, re.MULTILINE)))
    assert marked == set(COMPLAINTS)
