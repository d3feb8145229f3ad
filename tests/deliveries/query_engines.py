"""Spark, Trino, and a REST catalog of Iceberg's own code. All stay on loopback."""

import json
import os
import sys
from contextlib import contextmanager
from pathlib import Path
from urllib.request import Request, urlopen

from harness import CACHE
from programs import Program

JARS = f"{CACHE}/iceberg/lib/*"
S3_FILES = {"io-impl": "org.apache.iceberg.aws.s3.S3FileIO"}
QUICK_START = "-XX:TieredStopAtLevel=1"


class JavaCatalog(Program):
    def __init__(self, s3):
        super().__init__()
        self.settings = {"uri": "jdbc:sqlite:catalog.db", "warehouse": s3.place(), **S3_FILES, **s3.properties}

    def command(self):
        (logging,) = CACHE.glob("engines/pyspark/jars/slf4j-api-*.jar")
        source, settings = Path(__file__).with_name("engines") / "Catalog.java", map("=".join, self.settings.items())
        return ["java", QUICK_START, "-cp", f"{JARS}:{logging}", source, self.ports[0], *settings]

    def is_ready(self):
        return "listening" in self.log()


@contextmanager
def spark_session(folder, s3, java_options, catalogs):
    """Yields a function that runs SQL. `catalogs` has the settings of each catalog by its name."""
    sys.path.append(str(CACHE / "engines"))
    os.environ |= {"SPARK_LOCAL_IP": "127.0.0.1", "SPARK_HOME": str(CACHE / "engines/pyspark")}
    os.environ["JAVA_HOME"] = str(CACHE / "spark-java/lib/jvm")
    from pyspark.sql import SparkSession

    settings = {
        "spark.ui.enabled": "false",
        "spark.driver.host": "127.0.0.1",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.driver.extraClassPath": JARS,
        "spark.driver.extraJavaOptions": " ".join([QUICK_START, *java_options]),
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.warehouse.dir": str(folder),
    }
    for name, own in catalogs.items():
        own = {"type": "rest", "cache-enabled": "false", **S3_FILES, **s3.properties, **own}
        settings[f"spark.sql.catalog.{name}"] = "org.apache.iceberg.spark.SparkCatalog"
        settings |= {f"spark.sql.catalog.{name}.{key}": value for key, value in own.items()}
    with SparkSession.builder.master("local[1]").config(map=settings).getOrCreate() as session:
        yield lambda sql: [list(row) for row in session.sql(sql).collect()]


class Trino(Program):
    """`catalogs` has the settings below iceberg.rest-catalog of each catalog by its name."""

    def __init__(self, s3, java_options, catalogs):
        super().__init__()
        self.java_options = java_options
        (self.folder / "etc/catalog").mkdir(parents=True)
        shared = {"connector.name": "iceberg", "iceberg.catalog.type": "rest", "fs.native-s3.enabled": "true"}
        shared |= {"s3.endpoint": s3.url, "s3.region": s3.region, "s3.path-style-access": "true"}
        shared |= {"s3.aws-access-key": s3.key_id, "s3.aws-secret-key": s3.secret}
        for name, own in catalogs.items():
            self._write(f"catalog/{name}", shared | {f"iceberg.rest-catalog.{key}": value for key, value in own.items()})

    def _write(self, name, settings):
        (self.folder / f"etc/{name}.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def command(self):
        home = CACHE / "trino/opt/trino-server"
        (self.folder / "plugin").mkdir()
        (self.folder / "plugin/iceberg").symlink_to(home / "plugin/iceberg")
        node = {"node.environment": "test", "node.bind-ip": "127.0.0.1", "node.internal-address": "127.0.0.1"}
        self._write("config", node | {"http-server.http.port": self.ports[0], "discovery.uri": self.url, "web-ui.enabled": "false"})
        options = ["-Xmx2g", "-XX:+UseG1GC", QUICK_START, "-Djdk.attach.allowAttachSelf=true", "-Dconfig=etc/config.properties"]
        return [CACHE / "trino/lib/jvm/bin/java", *options, *self.java_options, "-cp", f"{home}/lib/*", "io.trino.server.TrinoServer"]

    def is_ready(self):
        return "SERVER STARTED" in self.log() and self("SELECT count(*) FROM system.runtime.nodes WHERE state = 'active'") == [[1]]

    def __call__(self, sql):
        rows, request = [], Request(f"{self.url}/v1/statement", sql.encode(), {"X-Trino-User": "test"})
        while request:
            with urlopen(request) as response:
                page = json.load(response)
            assert "error" not in page, json.dumps(page["error"])[:3000]
            rows, request = rows + page.get("data", []), page.get("nextUri")
        return rows
