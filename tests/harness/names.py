"""Names for the topics, groups, users and files of tests that share a cluster."""

import itertools

numbers = itertools.count(1000)


def unique(stem="name"):
    """Returns a name that is no part of any other."""
    return f"{stem}-{next(numbers)}x"
