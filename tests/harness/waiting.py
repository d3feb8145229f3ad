"""The one way to wait for a condition, and its one deadline."""

import http.client
import os
import time

# Only a hang reaches this deadline, also on a busy machine. A shorter one shows a failure sooner while a test is being written.
PATIENCE_S = float(os.environ.get("WEIR_TESTS_PATIENCE_S", "180"))


def eventually(attempt):
    """Repeats `attempt` until it returns a true value, and returns that. A failed assertion or lookup means not yet."""
    deadline = time.monotonic() + PATIENCE_S
    pause_s = 0.03
    while True:
        try:
            result = attempt()
            assert result, f"still {result!r} after {PATIENCE_S} s"
            return result
        except (AssertionError, LookupError, ConnectionError, http.client.IncompleteRead):
            if time.monotonic() > deadline:
                raise
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 0.5)
