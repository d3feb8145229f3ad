"""A reader's shell, which keeps its variables and functions from one command to the next."""

import itertools
import os
import select
import signal
import subprocess

from harness import PATIENCE_S


class Terminal:
    """At its end, every process that it has started is killed."""

    def __init__(self, folder):
        self.folder, self._numbers = folder, itertools.count()

    def __enter__(self):
        # The machine's contexts, settings and proxies would send a command elsewhere.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("WEIR_") and not name.upper().endswith("_PROXY")}
        own = {"HOME": str(self.folder), "WEIR_CONTEXTS_FILE": str(self.folder / "contexts.toml")}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self._shell = subprocess.Popen(["bash"], cwd=self.folder, env=inherited | own, text=True, start_new_session=True, **pipes)
        return self

    def __exit__(self, *_):
        os.killpg(self._shell.pid, signal.SIGKILL)
        self._shell.communicate()

    def export(self, **variables):
        self.check("\n".join(f'export {name}="{value}"' for name, value in variables.items()))

    def run(self, command):
        """Returns the exit status, and the output with the errors."""
        status, output = self._send(command, ";")
        return status, output()

    def check(self, command):
        """Returns the output of a command that must succeed."""
        status, output = self.run(command)
        assert status == 0, f"{command}\n{output}"
        return output

    def start(self, command):
        """Runs a command in the background, and returns a function that reads its output so far."""
        return self._send(command, "&")[1]

    def _send(self, command, separator):
        file = self.folder / f".output-{next(self._numbers)}"
        file.touch()
        print(f"{{ {command}\n}} </dev/null >'{file}' 2>&1 {separator} echo $?", file=self._shell.stdin, flush=True)
        if not select.select([self._shell.stdout], [], [], 2 * PATIENCE_S)[0]:
            raise TimeoutError(f"{command}\n{file.read_text()}")
        return int(self._shell.stdout.readline()), lambda: file.read_text(errors="replace")
