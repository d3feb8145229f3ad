"""The figures of each minute."""

import json
import os
import re
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from statistics import median_low

from harness import scrape
from scene import DELIVERIES

READINGS_PER_MINUTE = 40
# Counters that must keep changing, by the beginning of their lines. They prove the work that no client sees.
COUNTERS = [
    'relay_bytes_total{hop="follower"',
    'relay_bytes_total{hop="producer"',
    'bucket_requests_total{kind="delete"',
    "backup_timestamp_seconds",
    "scrub_disk_rounds_total",
    "scrub_bucket_rounds_total",
    "log_cleaner_removed_records_total",
    "quota_throttles_total",
    "validation_refused_records_total",
    "queue_given_up_records_total",
    "link_bytes_total",
    *(f'delivery_records_total{{delivery="{name}"' for name in DELIVERIES),
]


def usage(node):
    assert node.runs, node.log()[-3000:]
    process = Path(f"/proc/{node.process.pid}")
    status = {key: int(value) for key, value in re.findall(r"^(\w+):\s+(\d+)", (process / "status").read_text(), re.MULTILINE)}
    # The pages of the binary are left out, because the kernel drops them as it likes.
    memory_mb = round((status["RssAnon"] + status["VmSwap"]) * 1024 / 1e6, 1)
    return {"memory_mb": memory_mb, "handles": len(os.listdir(process / "fd")), "threads": status["Threads"]}


def size_bytes(folder):
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(FileNotFoundError):
                total += os.path.getsize(f"{parent}/{name}")
    return total


def minutes(scene, crews):
    """Yields a sample at the end of each minute. A node's figure is the median of that minute's readings."""
    nodes = scene.cluster.brokers
    settings = scene.cluster.config({"enable.idempotence": True, "linger.ms": 0, "sticky.partitioning.linger.ms": 0}, scene.user)
    command = [sys.executable, Path(__file__).with_name("probe.py"), json.dumps(settings)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as probe:
        while True:
            readings = []
            for _ in range(READINGS_PER_MINUTE):
                time.sleep(60 / READINGS_PER_MINUTE)
                readings.append([usage(node) for node in nodes])
                for crew in crews:
                    crew.check()
            sample = {figure: [median_low(it[figure] for it in of_node) for of_node in zip(*readings)] for figure in readings[0][0]}
            probe.stdin.write(b"\n")
            sample |= json.loads(probe.stdout.readline())
            lines = "".join(map(scrape, nodes)).splitlines()
            sample["cpu_s"] = round(total_of("process_cpu_seconds_total", lines))
            sample["disk_mb"] = size_bytes(scene.cluster.folder) // 10**6
            sample["bucket_mb"] = sum(map(len, scene.store.objects.copy().values())) // 10**6
            rounds = {name: count for crew in crews for name, count in crew.rounds.items()}
            yield sample | {"work": rounds | {name: total_of(f"weir_{name}", lines) for name in COUNTERS}}


def total_of(prefix, lines):
    return sum(float(line.split()[-1]) for line in lines if line.startswith(prefix))
