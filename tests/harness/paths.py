"""The repository, the binary under test, and the folder in which tests/run installs dependencies."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BINARY = Path(os.environ.get("WEIR_BINARY", ROOT / "target/debug/weir")).absolute()
CACHE = Path(os.environ.get("WEIR_TESTS_CACHE", ROOT / "tests/.cache"))
