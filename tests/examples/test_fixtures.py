"""Runs the fixtures of docs/guides/testing.md, each in its own test framework."""

import sys

import pytest
from harness import BINARY, CACHE, ROOT

EXAMPLES = ROOT / "docs/examples"
# For each framework: its command, and its words for a test that has passed.
FRAMEWORKS = {
    "pytest": (f"'{sys.executable}' -m pytest -p no:cacheprovider '{EXAMPLES}/python/fixture'", "1 passed"),
    "junit": (
        f"java -cp '{CACHE}/fixtures-java/classes:{CACHE}/fixtures-java/lib/*' org.junit.platform.console.ConsoleLauncher execute -c PurchasesTest",
        " 1 tests successful",
    ),
    "go": (f"'{CACHE}/fixtures-go' -test.v", "--- PASS"),
    # A module finds its packages only in a folder above it.
    "node": (
        f"cp '{EXAMPLES}'/javascript/{{package.json,fixture/*.js}} . && ln -s '{CACHE}/fixtures-node/node_modules' . && node --test *.test.js",
        " pass 1",
    ),
}


@pytest.mark.parametrize("framework", ["pytest", *(pytest.param(name, marks=pytest.mark.further) for name in ("junit", "go", "node"))])
def test_the_fixture_serves_a_group_and_leaves_no_folder(terminal, framework):
    command, passed = FRAMEWORKS[framework]
    terminal.export(PATH=f"{BINARY.parent}:$PATH", TMPDIR=terminal.folder)
    assert passed in terminal.check(command)
    assert not list(terminal.folder.glob("weir-temporary-*"))
