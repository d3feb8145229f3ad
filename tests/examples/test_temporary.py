"""The promises of `weir serve --temporary`."""

import json
import os
import select
import signal
import socket
import stat
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from harness import BINARY, PATIENCE_S, eventually


@pytest.fixture
def start(tmp_path):
    """Starts brokers that have `tmp_path` as their TMPDIR and their working directory."""
    started = []

    def spawn(*arguments, parent=(), stdout=subprocess.PIPE, **variables):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("WEIR_")}
        # The tests may run under nohup.
        command = ["env", "--default-signal=HUP", *parent, BINARY, "serve", "--temporary", *arguments]
        pipes = {"stdin": subprocess.PIPE, "stdout": stdout, "stderr": subprocess.PIPE}
        environment = inherited | {"TMPDIR": str(tmp_path)} | variables
        started.append(subprocess.Popen(command, cwd=tmp_path, env=environment, text=True, start_new_session=True, **pipes))
        return started[-1]

    yield spawn
    for process in started:
        with process:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)


def ready(process):
    assert select.select([process.stdout], [], [], PATIENCE_S)[0]
    line = process.stdout.readline()
    assert line, process.stderr.read()
    return json.loads(line)


def failure(process, given=None):
    output, errors = process.communicate(given, PATIENCE_S)
    assert process.returncode == 1 and not output, errors
    return errors


def get(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=PATIENCE_S) as answer:
        return answer.read().decode()


def listening(pid):
    """Returns the addresses on which a process listens, in the kernel's notation."""
    files = set()
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            files.add(os.readlink(descriptor))
    rows = [line.split() for table in Path(f"/proc/{pid}/net").glob("tcp*") for line in table.read_text().splitlines()]
    return {row[1] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in files}


def test_two_brokers_serve_at_once_and_only_at_the_printed_addresses(start):
    for process in [start(), start()]:
        line = ready(process)
        get(line["metrics"].replace("/metrics", "/health/ready"))
        admin = AdminClient({"bootstrap.servers": line["bootstrap"]})
        admin.create_topics([NewTopic("orders", 1)])["orders"].result(PATIENCE_S)
        assert json.loads(get(line["registry"] + "/subjects")) == []
        assert "<html" in get(line["console"])
        assert "# TYPE" in get(line["metrics"])
        urls = ["//" + line["bootstrap"], line["registry"], line["metrics"]]
        assert listening(process.pid) == {f"0100007F:{urlsplit(url).port:04X}" for url in urls}


def test_a_group_reads_its_first_record(start):
    began = time.monotonic()
    config = {"bootstrap.servers": ready(start())["bootstrap"]}
    times = {"ready": time.monotonic() - began}
    producer = Producer(config)
    producer.produce("orders", "tea")
    assert producer.flush(PATIENCE_S) == 0
    times["written"] = time.monotonic() - began
    with closing(Consumer(config | {"group.id": "billing", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(PATIENCE_S).value() == b"tea"
        times["read"] = time.monotonic() - began
    # Other suites run beside this one, so the times are not judged. `pytest -s` shows them.
    print(", ".join(f"{step} after {seconds:.3f} s" for step, seconds in times.items()))


def test_each_source_of_settings_overrides_the_defaults(start, tmp_path):
    keys = ["group.initial.rebalance.delay.ms", "offsets.topic.num.partitions", "transaction.state.log.num.partitions"]

    def values(process):
        admin = AdminClient({"bootstrap.servers": ready(process)["bootstrap"]})
        (broker,) = admin.list_topics(timeout=PATIENCE_S).brokers
        (described,) = admin.describe_configs([ConfigResource("broker", str(broker))]).values()
        return [described.result(PATIENCE_S)[key].value for key in keys]

    assert values(start()) == ["0", "1", "1"]
    (tmp_path / "server.properties").write_text(f"{keys[0]}=7\n")
    assert values(start("-c", "server.properties", "-o", f"{keys[2]}=3", WEIR_OFFSETS_TOPIC_NUM_PARTITIONS="2")) == ["7", "2", "3"]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_removes_the_private_folder_and_nothing_more_is_printed(start, tmp_path, number):
    process = start()
    folder = Path(ready(process)["folder"])
    assert list(tmp_path.iterdir()) == [folder]
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    process.send_signal(number)
    assert process.wait(PATIENCE_S) == (-number if number == signal.SIGHUP else 0)
    assert process.stdout.read() == ""
    assert not list(tmp_path.iterdir())


def test_it_ends_with_a_killed_parent_although_its_pipes_are_closed(start, tmp_path):
    parent = start(parent=["sh", "-c", '"$@"; exit', "sh"])
    ready(parent)
    parent.stdout.close()
    parent.stderr.close()
    parent.kill()
    # The pipe reports an error when its last reader, the broker, has ended.
    ended = select.poll()
    ended.register(parent.stdin, select.POLLERR)
    eventually(lambda: ended.poll(0))
    assert not list(tmp_path.iterdir())


def test_it_outlives_the_thread_that_started_it(start):
    def start_and_wait():
        process = start()
        return process, ready(process)

    with ThreadPoolExecutor() as threads:
        process, line = threads.submit(start_and_wait).result()
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(0.3)
    assert get(line["metrics"])


def test_it_ends_if_the_line_has_no_reader(start, tmp_path):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as output:
        assert "cannot print the addresses" in failure(start(stdout=output))
    assert not list(tmp_path.iterdir())


def test_a_failed_start_leaves_no_folder(start, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert str(port) in failure(start("-o", f"listeners=PLAINTEXT://127.0.0.1:{port}"))
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    "setting",
    [
        *(key + "={folder}" for key in ("log.dirs", "log.dir", "metadata.log.dir", "bucket.url", "delivery.directories")),
        "audit.log.file={folder}/kept",
        "controller.quorum.voters=1@{address}",
        "controller.quorum.bootstrap.servers={address}",
        "advertised.listeners=PLAINTEXT://{address}",
        "serverless.enable=true",
        "listeners=PLAINTEXT://:0",
        "http.listener=0.0.0.0:0",
        "web.listener=0.0.0.0:0",
    ],
)
def test_a_conflicting_setting_from_any_source_is_rejected_and_changes_no_file(start, tmp_path, setting):
    kept = tmp_path / "mine/kept"
    kept.parent.mkdir()
    kept.write_text("data")
    file = tmp_path / "server.properties"
    with socket.create_server(("127.0.0.1", 0)) as peer:
        setting = setting.format(folder=kept.parent, address=f"127.0.0.1:{peer.getsockname()[1]}")
        file.write_text(setting)
        key, value = setting.split("=")
        variable = "WEIR_" + key.replace(".", "_").upper()
        for process in [start("-o", setting), start("-c", file), start(**{variable: value})]:
            errors = failure(process)
            assert f"{key} conflicts with --temporary" in errors and f"{variable}, or start without" in errors
    assert set(tmp_path.rglob("*")) == {file, kept.parent, kept}
    assert kept.read_text() == "data"


@pytest.mark.parametrize("name", ["missing", "a,b"])
def test_an_unusable_tmpdir_is_rejected(start, tmp_path, name):
    (tmp_path / "a,b").mkdir()
    assert "set TMPDIR" in failure(start(TMPDIR=str(tmp_path / name)))
    assert list(tmp_path.rglob("*")) == [tmp_path / "a,b"]


def test_settings_from_a_pipe_are_not_silently_lost(start):
    assert "not a pipe" in failure(start("-c", "/dev/stdin"), "num.partitions=3\n")
