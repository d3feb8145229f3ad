"""An online shop on a secured cluster, so that every page has something to show."""

import itertools
import json
import math
import random
import struct
import time
from contextlib import ExitStack

import scenes
from harness import CACHE, PATIENCE_S, User
from routes import ROUTES

SQL = {"console.sql.duckdb": CACHE / "deliveries/duckdb_cli/duckdb"}
COMPACTED = ["cleanup.policy=compact", "segment.ms=20000", "min.cleanable.dirty.ratio=0.1"]
TIERED = ["remote.storage.enable=true", "segment.bytes=1MiB", "local.retention.ms=20s", "retention.ms=90d"]
# Partitions, the application that writes, its records a second, and settings.
TOPICS = {
    "orders": (6, "checkout", 40, ["retention.ms=30d"]),
    "carts": (3, "storefront", 60, ["retention.ms=1d"]),
    "page-views": (6, "storefront", 300, TIERED),
    "searches": (3, "storefront", 45, []),
    "payments": (3, "checkout", 30, ["schema.validation.value=payload"]),
    "customers": (3, "checkout", 6, COMPACTED),
    "inventory": (3, "warehouse", 25, COMPACTED),
    "shipments": (2, "warehouse", 12, []),
    "invoices": (1, "checkout", 4, []),
    "returns": (1, "warehouse", 0, []),
}
# The group, its topics, its protocol, and the most records that this member reads in a second.
MEMBERS = [
    ("billing", ["orders", "payments"], "consumer", 36),
    ("billing", ["orders", "payments"], "consumer", 36),
    ("fulfilment", ["orders", "inventory"], "classic", 500),
    ("analytics", ["page-views", "searches"], "classic", 240),
    ("accounting", ["invoices"], "consumer", 100),
]
NAMES = {
    "topic": "orders",
    "partition": 0,
    "offset": 1,
    "group": "billing",
    "queue": "emails",
    "delivery": "parcel-tracking",
    "link": "head-office",
    "transaction": "invoicing-1",
    "subject": "payments-value",
    "broker": 1,
    "user": "checkout",
    "client": "checkout-service",
    "dashboard": "Sales",
}
# The routes that answer with a file or a stream.
NO_PAGES = ("topics/{topic}/export", "undo/{change}")
# Forms that are filled in, and other states of pages.
VARIANTS = {
    "topic-tiered": "topics/page-views",
    "topic-compacted": "topics/inventory",
    "topic-copied": "topics/price-lists",
    "records-avro": "topics/payments/records",
    "records-empty": "topics/returns/records",
    "records-search": "topics/orders/records?field=city%3DOslo",
    "records-live": "topics/orders/records?order=live",
    "new-topic": "new-topic?name=reviews&partitions=6",
    "new-delivery": "new-delivery?topic=payments&interval=5m",
    "topics-topic-trim": "topics/orders/trim?before=5",
    "groups-group-reset": "groups/nightly-export/reset?to=latest",
    "groups-group-delete": "groups/nightly-export/delete",
    "moves-topic-partition-cancel": "moves/product-images/0/cancel",
    "new-acl": "new-acl?principal=analytics&operation=consumer&topic=orders&group=analytics",
    "acls-delete": "acls/delete?principal=User:checkout&operation=write&topic=orders&host=*&permission=allow",
    "quotas-delete": "quotas/delete?for-user=storefront&quota=producer_byte_rate",
    "topics-topic-dead-letters": "topics/dlq.emails/dead-letters",
    **{
        f"topics-topic-dead-letters-partition-offset{action.replace('/', '-')}": f"topics/dlq.emails/dead-letters/0/1{action}"
        for action in ("", "/retry", "/discard")
    },
    "topics-topic-redrive": "topics/dlq.emails/redrive?to=emails",
    "search": "search?q=pay",
    "overview-by-broker": "?lines=brokers",
    "sql-table": "sql?saved=Largest+orders",
    "sql-line": "sql?saved=Revenue+by+status",
    "sql-bar": "sql?saved=Revenue+by+city",
    "sql-number": "sql?saved=Revenue",
    "sql-save": "sql/save?saved=Revenue+by+city",
    "sql-delete": "sql/delete?saved=Revenue",
    "group-lagging": "groups/analytics",
}
BUCKET = "time_bucket(interval 10 second, _timestamp)"
# The name of each query on the dashboard, its chart and its text.
QUERIES = {
    "Orders": ("number", "select count(*) as orders, count(distinct _key) as customers from orders"),
    "Revenue": ("number", "select round(sum(total))::bigint as EUR from orders"),
    "Mean order": ("number", "select round(avg(total), 2) as EUR from orders"),
    "Revenue by status": (
        "line",
        f"select {BUCKET} as time, status, round(sum(total)) as revenue\nfrom orders\nwhere status <> 'cancelled'\ngroup by all",
    ),
    "Payments": ("line", f"select {BUCKET} as time, count(*) as payments\nfrom payments\ngroup by time"),
    "Revenue by city": ("bar", "select city, round(sum(total))::bigint as EUR\nfrom orders\ngroup by city\norder by EUR desc"),
    "Largest orders": ("table", "select order_id, city, status, total\nfrom orders\norder by total desc\nlimit 7"),
}
PAYMENT_FIELDS = [
    {"name": "order_id", "type": "long"},
    {"name": "cents", "type": "long", "doc": "The amount, with tax."},
    {"name": "currency", "type": "string", "default": "EUR"},
    {"name": "method", "type": "string", "default": "card"},
]
STEP_S = 0.5
STEPS_PER_REBALANCE = 30


def settings(bucket):
    return SQL | {"bucket.url": bucket, "bucket.upload.interval.ms": 10_000, "log.retention.check.interval.ms": 10_000}


def pages():
    """Returns the address of every page, by a name that suits a file."""
    spelling = str.maketrans("/", "-", "{}")
    return {str(it).translate(spelling): it.address(NAMES) for it in ROUTES if it.path not in NO_PAGES} | VARIANTS


def avro(value):
    """Encodes a string, or a number that is not negative."""
    if isinstance(value, str):
        return avro(len(value)) + value.encode()
    rest, encoded = value << 1, bytearray()
    while rest > 0x7F:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*encoded, rest])


class Shop:
    """The shop stands still between its steps."""

    def __init__(self, cluster):
        self.cluster, self.random, self.steps = cluster, random.Random(1), itertools.count()
        self.order_ids = itertools.count(7_341_952_068_114_300_001)
        for topic, (partitions, _, _, config) in TOPICS.items():
            cluster.weir("topic", "create", topic, "--partitions", partitions, *(f"--config={it}" for it in config))
        self._register_schemas()
        self.users = self._create_users()
        writers = {writer for _, writer, _, _ in TOPICS.values()}
        self.producers = {it: cluster.producer({"client.id": f"{it}-service"}, self.users[it]) for it in writers}
        self.members = [self._join(number, *member) for number, member in enumerate(MEMBERS, 1)]
        self._write(seconds=3)
        self.producers["checkout"].flush(PATIENCE_S)
        self._cause_trouble()
        for name, (chart, query) in QUERIES.items():
            scenes.saved_query(cluster, name, query, chart=chart, dashboard="Sales")
        self.others = ExitStack()
        self._copy_head_office()

    def _register_schemas(self):
        for count in (2, 3, 4):
            schema = {"type": "record", "name": "Payment", "namespace": "shop", "fields": PAYMENT_FIELDS[:count]}
            self.payment_schema = scenes.register(self.cluster, "payments-value", schema)
        returned = 'syntax = "proto3";\nmessage Return {\n  int64 order_id = 1;\n  string reason = 2;\n}\n'
        scenes.register(self.cluster, "returns-value", returned, "PROTOBUF")
        scenes.register(self.cluster, "orders-value", {"type": "object", "required": ["order_id"]}, "JSON")

    def _create_users(self):
        rights = {}
        for topic, (_, writer, _, _) in TOPICS.items():
            rights.setdefault(writer, ["--producer"]).append(f"--topic={topic}")
        for group, topics, _, _ in MEMBERS:
            rights[group] = ["--consumer", f"--group={group}", *(f"--topic={it}" for it in topics)]
        self.cluster.weir("quota", "set", "--for-user", "storefront", "producer_byte_rate=24KiB")
        self.cluster.weir("quota", "set", "--for-user", "analytics", "consumer_byte_rate=10MiB")
        return {name: self.cluster.user(acl, name=name) for name, acl in rights.items()}

    def _join(self, number, group, topics, protocol, rate):
        config = {"client.id": f"{group}-{number}", "group.protocol": protocol, "fetch.min.bytes": 100_000}
        config |= {"enable.auto.commit": True, "auto.commit.interval.ms": 1000}
        consumer = self.cluster.consumer(group, config, self.users[group])
        consumer.subscribe(topics)
        return consumer, rate

    def _cause_trouble(self):
        cluster = self.cluster
        mails = [json.dumps({"to": f"customer{number}@example.com", "template": "order-shipped"}) for number in range(40)]
        scenes.queue_with_dead_letters(cluster, "emails", mails[:4])
        cluster.produce("emails", mails[4:])
        scenes.receive(cluster, "emails")
        scenes.commit(cluster, "nightly-export", "orders", [2] * 6)
        cluster.weir("delivery", "create", "orders", "--table", "--wait", "0s")
        scenes.delivery(cluster, "parcel-tracking", "shipments", "--from", "beginning")
        self.invoicing = scenes.open_transaction(cluster, "invoicing-1", "invoices")
        cluster.weir("produce", "orders", "-v", "{}", user=self.users["analytics"], check=False)
        cluster.weir("produce", "payments", "-v", "12.50 EUR", user=self.users["checkout"], check=False)
        cluster.weir("topic", "list", user=User("warehouse", "an old password"), check=False)
        scenes.slow_move(cluster, "product-images")

    def _copy_head_office(self):
        source = self.others.enter_context(scenes.link(self.cluster, "head-office"))
        source.weir("topic", "create", "price-lists", "--partitions", 3)
        source.produce("price-lists", [json.dumps({"sku": f"SKU-{number}"}) for number in range(100, 300)])
        source.weir("topic", "create", "returns")
        source.user(name="purchasing")

    def _record(self, topic):
        pick, number = self.random.choice, self.random.randrange
        order, customer, product = next(self.order_ids), f"customer-{number(1000, 1400)}", f"SKU-{number(100, 300)}"
        city, cents = pick(["Lisbon", "Zürich", "Oslo", "Kraków", "Lyon", "Leeds"]), number(500, 40_000)
        if topic == "payments":
            fields = map(avro, [order, cents, "EUR", pick(["card", "transfer", "voucher"])])
            return customer, struct.pack(">bI", 0, self.payment_schema) + b"".join(fields)
        if topic == "inventory":
            return product, json.dumps({"sku": product, "in_stock": number(500), "warehouse": city})
        if topic in ("orders", "invoices", "shipments"):
            state, items = pick(["placed", "paid", "paid", "shipped"]), [{"sku": product, "quantity": number(1, 4)}]
            return customer, json.dumps({"order_id": order, "status": state, "total": cents / 100, "city": city, "items": items})
        return customer, json.dumps({"customer": customer, "city": city, "path": f"/products/{product}"})

    def _write(self, seconds, at_s=0):
        for phase, (topic, (_, writer, rate, _)) in enumerate(TOPICS.items()):
            demand = 1 + 0.35 * math.sin(at_s / 11 + phase) + 0.12 * math.sin(at_s / 3) + self.random.uniform(-0.1, 0.1)
            for _ in range(round(rate * seconds * demand)):
                key, value = self._record(topic)
                self.producers[writer].produce(topic, value, key, headers={"trace-id": self.random.randbytes(8).hex()})
            self.producers[writer].poll(0)

    def step(self):
        """Writes and reads for a moment. A third member of `billing` comes and goes."""
        step = next(self.steps)
        self._write(STEP_S, step * STEP_S)
        for consumer, rate in self.members:
            consumer.consume(round(rate * STEP_S), 0)
        if step % STEPS_PER_REBALANCE == 0:
            if len(self.members) > len(MEMBERS):
                self.members.pop()[0].close()
            else:
                self.members.append(self._join(3, *MEMBERS[0]))
        time.sleep(STEP_S - time.monotonic() % STEP_S)

    def trade(self, is_over):
        while not is_over():
            self.step()

    def close(self):
        for consumer, _ in self.members:
            consumer.close()
        self.producers = self.invoicing = None
        self.others.close()
