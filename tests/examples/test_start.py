"""Runs the blocks of the pages in docs/start as they stand, on ports of its own.

A `sh` block must succeed. In a block without a language, `$` begins a command, and the lines up to the next command are its output. There,
`...` stands for any text.
"""

import re
from contextlib import ExitStack
from functools import partial

import pytest
from harness import BINARY, CACHE, ROOT, SETTINGS, claim_ports, eventually

# These commands change nothing, so they are repeated until the cluster has caught up.
READS = re.compile(r"weir (health|sql|\w+ describe|consume \S+ --from earliest --exit-at-end)")
# A busy machine must cause no election, and no replica may fall out of sync.
TIMEOUTS = {key: SETTINGS[key] for key in ("broker.session.timeout.ms", "controller.quorum.fetch.timeout.ms", "replica.lag.time.max.ms")}


@pytest.fixture
def ports():
    """The ports of two blocks."""
    with ExitStack() as claims:
        blocks = [claim_ports(), claim_ports()]
        for claim, _ in blocks:
            claims.enter_context(claim)
        yield [port for _, block in blocks for port in block]


def comparable(command, output):
    """Leaves out what differs between runs: the widths of columns, ages, and the placement of replicas and records."""
    output = re.sub(r"\b(\d+(ms|s|m) ?)+", "AGE ", output)
    if command.startswith("weir topic describe"):
        output = re.sub(r"\d+", "N", output)
    return " ".join(output.split())


def assert_shown(command, shown, output):
    pattern = ".*".join(re.escape(part.strip()) for part in comparable(command, shown).split("..."))
    assert re.fullmatch(pattern, comparable(command, output)), f"$ {command}\n{output}\nThe page shows:\n{shown}"
    return True


def run_step(terminal, command, shown):
    status, output = terminal.run(command)
    assert_shown(command, shown, output)
    assert status == (1 if re.match(r"\d+ problem", shown) else 0), f"$ {command}\n{output}"
    return True


def follow(terminal, page):
    terminal.export(**{"WEIR_" + key.upper().replace(".", "_"): value for key, value in TIMEOUTS.items()})
    blocks = re.findall(r"^```(\w*)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    assert blocks
    for language, block in blocks:
        if language == "sh":
            terminal.check(block)
            continue
        assert not language and block.startswith("$ "), f"this block is not tested:\n{block}"
        for step in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            command, _, shown = step.partition("\n")
            if command == "weir serve":
                log = terminal.start(command)
                eventually(lambda command=command, shown=shown, log=log: assert_shown(command, shown, log()))
            elif READS.match(command):
                eventually(partial(run_step, terminal, command, shown))
            else:
                run_step(terminal, command, shown)


def install_binary(terminal):
    """Puts the binary where a release build leaves it."""
    folder = terminal.folder / "target/release"
    folder.mkdir(parents=True)
    (folder / "weir").symlink_to(BINARY)
    return folder


def test_the_quickstart_prints_what_it_shows(ports, terminal):
    kafka, web, metrics = (f"127.0.0.1:{port}" for port in ports[:3])
    install_binary(terminal)
    terminal.export(WEIR_LISTENERS=f"PLAINTEXT://{kafka}", WEIR_WEB_LISTENER=web, WEIR_HTTP_LISTENER=metrics)
    terminal.export(WEIR_BOOTSTRAP=kafka, WEIR_REGISTRY=f"http://{web}", PATH=f"{CACHE}/deliveries/duckdb_cli:$PATH")
    page = (ROOT / "docs/start/quickstart.md").read_text().replace("127.0.0.1:9092", kafka)
    follow(terminal, re.sub(r"(127\.0\.0\.1|localhost):9080", web, page))


def test_three_nodes_lose_nothing_when_one_is_killed(ports, terminal):
    # The last digit of each port on the page is the id of its node.
    stems = [str(port // 10) for port in ports if port % 10 == 1 and {port + 1, port + 2} <= set(ports)]
    own = dict(zip(("1908", "1909", "1919", "1964"), stems[:4], strict=True))
    terminal.export(PATH=f"{install_binary(terminal)}:$PATH")
    page = (ROOT / "docs/start/three-nodes.md").read_text()
    follow(terminal, re.sub(r"(?<=127\.0\.0\.1:)\d{4}", lambda stem: own[stem[0]], page))
