"""Folders that are removed under a running broker, and disks that a provisioner must not release."""

import json
import shutil
import subprocess
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer

from harness import PATIENCE_S, eventually
from rig import values

NO_BUCKET = {"bucket.url": None}
# Writes wait until a replica without a folder has fallen out of sync.
SHORT_LAG = {"replica.lag.time.max.ms": 10_000}


class Webhook(HTTPServer):
    """A provisioner that runs each added broker as a process. `released` has the folders that its removals have deleted."""

    def __init__(self, cluster):
        super().__init__(("127.0.0.1", 0), Call)
        self.cluster, self.instances, self.released = cluster, {}, []
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
        for node_id in self.instances:
            self.kill(node_id)

    def disk(self, node_id):
        return self.cluster.folder / self.instances[node_id][0]

    def kill(self, node_id):
        self.instances[node_id][1].kill()
        self.instances[node_id][1].wait()

    def answer(self, call):
        node_id = call.get("node_id")
        handle, process = self.instances.get(node_id, (uuid.uuid4().hex, None))
        if call["action"] == "start" and (not process or process.poll() is not None):
            options = [word for key, value in (call["settings"] | {"log.dirs": handle}).items() for word in ("-o", f"{key}={value}")]
            with open(self.cluster.folder / "added.log", "ab") as log:
                process = subprocess.Popen([self.cluster.binary, "serve", *options], cwd=self.cluster.folder, stdout=log, stderr=log)
            self.instances[node_id] = (handle, process)
        elif call["action"] == "remove" and call["handle"] == handle:
            self.kill(node_id)
            self.released += [folder.name for folder in self.disk(node_id).iterdir()]
            shutil.rmtree(self.disk(node_id))
            del self.instances[node_id]
        listed = self.instances.items()
        return {"instances": [{"node_id": key, "handle": it[0], "running": it[1].poll() is None} for key, it in listed]}


class Call(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_POST(self):
        with self.server.lock:
            body = json.dumps(self.server.answer(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


def until_autoscale(cluster, text):
    eventually(lambda: text in cluster.attempt("cluster", "autoscale")[1])


def test_a_disk_with_logs_that_restored_metadata_lack_is_named_and_kept(site):
    cluster = site.cluster(settings=NO_BUCKET)
    node, webhook, voter = cluster.nodes[1], site.enter_context(Webhook(cluster)), f"127.0.0.1:{cluster.free_port()}"
    node.settings |= {
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{voter}",
        "listeners": f"PLAINTEXT://{node.address},CONTROLLER://{voter}",
        "broker.session.timeout.ms": 4000,
        "serverless.enable": "true",
        "serverless.provisioner": "webhook",
        "serverless.webhook.url": f"http://127.0.0.1:{webhook.server_port}/",
    }
    cluster.start().weir("config", "set", "brokers", "serverless.brokers.min=2")
    until_autoscale(cluster, "serving")
    node.stop()
    snapshot = node.snapshot()
    node.start()
    eventually(lambda: cluster.attempt("topic", "create", "orders", "--replication-factor", 2)[0] == 0)
    cluster.write("orders", values("order", 10))
    eventually(lambda: any(log.stat().st_size for log in webhook.disk(5000).glob("orders-0/*.log")))
    node.kill()
    node.put_back(snapshot)
    with webhook.lock:
        webhook.kill(5000)
        shutil.rmtree(webhook.disk(5000) / "__cluster_metadata-0")
    node.start()
    eventually(lambda: "-stray may hold records" in cluster.health())
    # The broker's own report must keep the disk, also without a hold.
    cluster.attempt("cluster", "resume-deletions", "--yes")
    cluster.weir("config", "set", "brokers", "serverless.brokers.min=1", "serverless.brokers.max=1")
    until_autoscale(cluster, "broker 5000 is kept: its disk has records")
    assert not webhook.released
    shutil.rmtree(next(webhook.disk(5000).glob("orders-0.*-stray")))
    eventually(lambda: webhook.released)


def test_the_only_replica_rejects_writes_once_its_folder_is_known_to_be_gone(site):
    cluster = site.start(settings=NO_BUCKET)
    cluster.create("orders", partitions=2)
    written = cluster.write("orders", values("before", 10))
    folder = cluster.nodes[1].data / "orders-0"
    copy = shutil.copytree(folder, cluster.folder / "copy")
    shutil.rmtree(folder)
    cluster.until_health(False, "orders-0", "is gone")
    # Appends would still go to the deleted file.
    copy.rename(folder)
    cluster.until_health(False, "orders-0", "is gone")
    errors, producer = [], cluster.producer({"enable.idempotence": False, "retries": 0})
    producer.produce("orders", b"after", partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(PATIENCE_S) == 0 and errors[0]
    assert cluster.read("orders") == written, "the open files still serve a rescue"
    cluster.write("orders", values("other", 1), partition=1)


def test_a_write_notices_within_a_second_that_the_folder_is_gone(site):
    cluster = site.start(nodes=3, settings=NO_BUCKET | SHORT_LAG)
    written = cluster.write(cluster.create("orders", None, "--replication-factor", 3), values("before", 10))
    leader = cluster.partitions("orders")[0]["leader"]
    shutil.rmtree(cluster.nodes[leader].data / "orders-0")
    time.sleep(1)
    written += cluster.write("orders", [b"after"])
    cluster.settle()
    assert cluster.partitions("orders")[0]["leader"] != leader
    assert cluster.read("orders") == written


def test_a_leader_whose_folder_is_gone_hands_over_and_copies_the_partition_after_a_restart(site):
    cluster = site.start(nodes=3, settings=NO_BUCKET | SHORT_LAG)
    cluster.create("orders", None, "--replication-factor", 3)
    written = cluster.write("orders", values("before", 10))
    node = cluster.nodes[cluster.partitions("orders")[0]["leader"]]
    shutil.rmtree(node.data / "orders-0")
    cluster.until_health(False, "orders-0", "is gone")
    written += cluster.write("orders", values("after", 10))
    cluster.settle()
    assert cluster.partitions("orders")[0]["leader"] != node.id
    node.stop()
    node.start()
    cluster.until_health(True)
    assert cluster.read("orders") == written
    eventually(lambda: b"after-9" in node.segments("orders"))
