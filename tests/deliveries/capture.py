"""PostgreSQL, and a Kafka Connect worker in which Debezium captures it. Both stay on loopback."""

import json
import os
import shutil
import signal
import subprocess
from contextlib import contextmanager
from pathlib import Path
from urllib.request import urlopen
from uuid import uuid4

from harness import CACHE, PATIENCE_S, eventually
from programs import Program


class Postgres(Program):
    """Debian's newest server. Calling it runs SQL, and returns the output."""

    def __init__(self):
        super().__init__()
        servers = Path("/usr/lib/postgresql").glob("*/bin/postgres")
        self.programs = max(servers, key=lambda server: int(server.parts[-3])).parent
        self.password = uuid4().hex
        login = {"PGHOST": "127.0.0.1", "PGPORT": str(self.ports[0]), "PGUSER": "postgres", "PGPASSWORD": self.password}
        own = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        self.environment = own | login | {"PGTZ": "UTC", "PGCLIENTENCODING": "UTF8"}

    def command(self):
        (self.folder / "password").write_text(self.password)
        user = []
        # The server does not run as root.
        if os.geteuid() == 0:
            user = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
            for path in (self.folder, self.folder / "password"):
                shutil.chown(path, "nobody")
        options = "-D data -U postgres -A scram-sha-256 --pwfile password -E UTF8 --locale C --no-sync"
        subprocess.run([*user, self.programs / "initdb", *options.split()], cwd=self.folder, stdout=subprocess.DEVNULL, check=True)
        settings = ["listen_addresses=127.0.0.1", f"port={self.ports[0]}", "unix_socket_directories=", "wal_level=logical", "fsync=off"]
        return [*user, self.programs / "postgres", "-D", "data", *(f"--{setting}" for setting in settings)]

    def is_ready(self):
        return "ready to accept connections" in self.log()

    def __exit__(self, *_):
        # SIGKILL alone would leave its shared memory behind.
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(PATIENCE_S)
        super().__exit__()

    def run(self, program, *arguments, input=""):
        command = [self.programs / program, *arguments]
        done = subprocess.run(command, input=input, env=self.environment, capture_output=True, encoding="utf-8", check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def __call__(self, sql):
        return self.run("psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1", input=sql)

    @contextmanager
    def pgbench(self, script, rate):
        """Runs a script `rate` times a second meanwhile."""
        command = [self.programs / "pgbench", "--no-vacuum", "--time=3600", f"--rate={rate}", f"--file={script}"]
        with subprocess.Popen(command, env=self.environment) as load:
            try:
                yield
                assert load.poll() is None, "pgbench has failed"
            finally:
                load.terminate()
        eventually(lambda: self("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'") == "0")


class Debezium(Program):
    """`connectors` has the settings of each connector by its name, which also names its slot and begins its topics."""

    def __init__(self, cluster, database, connectors):
        super().__init__()
        self.connectors = connectors
        worker = {
            "bootstrap.servers": cluster.bootstrap,
            "listeners": self.url,
            "rest.advertised.host.name": "127.0.0.1",
            "plugin.discovery": "service_load",
            "offset.storage.file.filename": "offsets",
            "offset.flush.interval.ms": 1000,
            "producer.enable.metrics.push": "false",
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        }
        shared = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1",
            "database.port": database.ports[0],
            "database.user": "postgres",
            "database.password": database.password,
            "database.dbname": "postgres",
            "plugin.name": "pgoutput",
            "publication.name": "everything",
            "skipped.operations": "none",
            "openlineage.integration.enabled": "false",
        }
        database("CREATE PUBLICATION everything FOR ALL TABLES")
        self.files = [self._write("worker", worker)]
        for name, own in connectors.items():
            self.files.append(self._write(name, shared | {"name": name, "slot.name": name, "topic.prefix": name} | own))

    def _write(self, name, settings):
        file = self.folder / f"{name}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return file

    def command(self):
        options = ["-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC", "-Dlog4j2.level=WARN"]
        classes = f"{CACHE}/java/lib/*:{CACHE}/debezium/lib/*:{CACHE}/debezium/classes"
        return ["java", *options, "-cp", classes, "org.apache.kafka.connect.cli.ConnectStandalone", *self.files]

    def is_ready(self):
        """Whether all tasks run. A failed task ends the waiting."""
        with urlopen(f"{self.url}/connectors?expand=status", timeout=PATIENCE_S) as answer:
            tasks = [task for connector in json.load(answer).values() for task in connector["status"]["tasks"]]
        for task in tasks:
            if task["state"] == "FAILED":
                raise RuntimeError(task["trace"])
        return [task["state"] for task in tasks] == ["RUNNING"] * len(self.connectors)
