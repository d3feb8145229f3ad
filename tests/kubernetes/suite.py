"""The suite `kubernetes`: the chart on a real control plane, under a verified load.

Usage: suite.py [WORD...] runs the cases whose names have one of the words. The logs of a run that fails are kept.
"""

import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import cases
import upgrades
from control_plane import ControlPlane
from machine import Failure, expect
from release import Release

CASES = cases.CASES + upgrades.CASES


def passes(case: Callable[[Release], None], plane: ControlPlane, folder: Path) -> bool:
    name, began = case.__name__.replace("_", "-"), time.monotonic()
    print(name)
    try:
        with ExitStack() as cleanup:
            release = Release(plane, name, folder / name, cleanup)
            case(release)
            if release.load:
                release.load.verify()
            expect(not release.kubelet.faults, "; ".join(release.kubelet.faults))
    except Failure as failure:
        print(f"FAILED {name}: {failure}")
        return False
    except Exception:  # noqa: BLE001 - the other cases still run
        print(f"FAILED {name}: {traceback.format_exc()}")
        return False
    print(f"  passed in {time.monotonic() - began:.0f} s")
    return True


def main(words: list[str]) -> int:
    chosen = [case for case in CASES if not words or any(word.replace("-", "_") in case.__name__ for word in words)]
    if not chosen:
        print("FAILED: no case has such a name; there are", ", ".join(case.__name__.replace("_", "-") for case in CASES))
        return 1
    folder = Path(tempfile.mkdtemp(prefix="weir-kubernetes-"))
    with ExitStack() as cleanup:
        plane = ControlPlane(folder / "control-plane", cleanup)
        failed = sum(not passes(case, plane, folder) for case in chosen)
    if failed:
        print(f"the logs are in {folder}")
    else:
        shutil.rmtree(folder)
    print(f"kubernetes: {len(chosen) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    # An exit, unlike the signal's default, ends the processes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.exit(main(sys.argv[1:]))
