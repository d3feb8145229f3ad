"""The acknowledged records of a drill, and the losses that are accounted for.

A record is its value, such as b"<orders:17>". No two are equal, so a search of files finds them without a parser.
"""

import itertools
import re
from collections import Counter
from contextlib import suppress

RECORD = re.compile(rb"<[a-z]+:\d+>")


def topic_of(record):
    return record[1:].partition(b":")[0].decode()


def of_topics(records, topics):
    return {record for record in records if topic_of(record) in topics}


def summary(records):
    """Returns a text such as "40 of orders, 2 of jobs; <orders:17> is one"."""
    counts = Counter(map(topic_of, records))
    return ", ".join(f"{count} of {topic}" for topic, count in sorted(counts.items())) + f"; {min(records).decode()} is one"


def stored_in(files):
    """Returns the records that these files contain in the clear."""
    found = set()
    for file in files:
        with suppress(FileNotFoundError, IsADirectoryError):
            found.update(RECORD.findall(file.read_bytes()))
    return found


class Ledger:
    def __init__(self):
        self._numbers = itertools.count()
        # Acknowledged records that a consumer must get.
        self.readable = set()
        # Records that were seen somewhere, and that nothing has permitted to vanish.
        self.existing = set()
        # Records that the standby has served, and must go on serving.
        self.copied = set()
        # Records of aborted transactions, which no consumer may get.
        self.aborted = set()
        # Records in the holes that `weir topic skip-lost` has made.
        self.skipped = set()
        self._given_up = set()

    def draw(self, topic):
        """Returns a new record."""
        return f"<{topic}:{next(self._numbers)}>".encode()

    def acknowledge(self, records):
        self.readable |= records
        self.existing |= records

    def set_aside(self, records):
        """Accounts for records that the manual says are no longer served. They must still exist."""
        self.readable -= records

    def expect_again(self, records):
        self.readable |= records - self._given_up

    def give_up(self, records):
        """Accounts for records that may vanish: a confirmed command has named them, or the drill destroyed their last copy."""
        self._given_up |= records
        self.readable -= records
        self.existing -= records
        self.copied -= records
