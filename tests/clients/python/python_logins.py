"""A write and a read by each Python client, for the drivers of logins."""

import asyncio
import dataclasses
import ssl
import time

import aiokafka
import aiokafka.abc
import confluent_kafka
import kafka
import kafka.net.sasl.oauth

from outcome import PATIENCE_S, line, until
from secured import AUTHORITY, FILES, FORBIDDEN, address


@dataclasses.dataclass
class Login:
    listener: str
    # Also the name of the topic that the user may write and read.
    user: str
    mechanism: str = ""
    password: str = ""
    # Gives a token of OAUTHBEARER.
    token: object = None
    has_certificate: bool = False

    @property
    def protocol(self):
        return "SASL_SSL" if self.listener == "IAM" else self.listener

    def key_files(self):
        return str(FILES / f"{self.user}.pem"), str(FILES / f"{self.user}.key")


class Confluent:
    name = "confluent-python"

    def __init__(self, login):
        self.errors = []
        self.config = {"bootstrap.servers": address(login.listener), "security.protocol": login.protocol, "ssl.ca.location": AUTHORITY, "error_cb": self.errors.append}
        if login.has_certificate:
            self.config |= dict(zip(("ssl.certificate.location", "ssl.key.location"), login.key_files()))
        elif login.token:
            self.config |= {"sasl.mechanism": login.mechanism, "oauth_cb": lambda _: (login.token(), time.time() + 600)}
        else:
            self.config |= {"sasl.mechanism": login.mechanism, "sasl.username": login.user, "sasl.password": login.password}

    @classmethod
    def of_file(cls, path):
        """A client with the settings of a file, and no others."""
        client = cls.__new__(cls)
        client.errors = []
        client.config = dict(row.split("=", 1) for row in path.read_text().splitlines()) | {"error_cb": client.errors.append}
        return client

    def write(self, topic, value):
        producer, reports = confluent_kafka.Producer(self.config), []
        producer.produce(topic, value, on_delivery=lambda error, message: reports.append((error, message.offset())))

        def step():
            producer.poll(0.02)
            return reports or [(error, None) for error in self.errors if error.code() == confluent_kafka.KafkaError._AUTHENTICATION]
        error, offset = until("a report", step)[0]
        producer.purge()
        if error:
            raise confluent_kafka.KafkaException(error)
        return offset

    def read(self, topic, offset):
        consumer = confluent_kafka.Consumer({**self.config, "group.id": topic, "enable.auto.commit": False, "fetch.wait.max.ms": 20})
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, offset)])
        value = until("the record", lambda: consumer.consume(1, 0.02))[0].value()
        consumer.close()
        return value


def python_config(login, provider):
    """The settings that kafka-python and aiokafka both have."""
    context = ssl.create_default_context(cafile=AUTHORITY)
    config = {"bootstrap_servers": address(login.listener), "security_protocol": login.protocol, "ssl_context": context}
    if login.has_certificate:
        context.load_cert_chain(*login.key_files())
        return config
    return config | {"sasl_mechanism": login.mechanism, "sasl_plain_username": login.user, "sasl_plain_password": login.password, "sasl_oauth_token_provider": provider}


class KafkaPython:
    name = "kafka-python"

    def __init__(self, login):
        class Provider(kafka.net.sasl.oauth.AbstractTokenProvider):
            def token(self):
                return login.token()
        self.config = python_config(login, Provider())

    def write(self, topic, value):
        producer = kafka.KafkaProducer(**self.config)
        try:
            return producer.send(topic, value).get(PATIENCE_S).offset
        finally:
            producer.close()

    def read(self, topic, offset):
        consumer, partition = kafka.KafkaConsumer(**self.config, fetch_max_wait_ms=20), kafka.TopicPartition(topic, 0)
        consumer.assign([partition])
        consumer.seek(partition, offset)
        value = until("the record", lambda: consumer.poll(200))[partition][0].value
        consumer.close()
        return value


class Aiokafka:
    name = "aiokafka"

    def __init__(self, login):
        class Provider(aiokafka.abc.AbstractTokenProvider):
            async def token(self):
                return login.token()
        self.config = python_config(login, Provider())

    def write(self, topic, value):
        async def body():
            producer = aiokafka.AIOKafkaProducer(**self.config)
            try:
                await producer.start()
                return (await producer.send_and_wait(topic, value)).offset
            finally:
                await producer.stop()
        return asyncio.run(asyncio.wait_for(body(), PATIENCE_S))

    def read(self, topic, offset):
        async def body():
            async with aiokafka.AIOKafkaConsumer(**self.config, fetch_max_wait_ms=20) as consumer:
                partition = aiokafka.TopicPartition(topic, 0)
                consumer.assign([partition])
                consumer.seek(partition, offset)
                return (await consumer.getone()).value
        return asyncio.run(asyncio.wait_for(body(), PATIENCE_S))


CLIENTS = (Confluent, KafkaPython, Aiokafka)


def refusal(client, topic):
    """The error of a write that must fail."""
    try:
        client.write(topic, b"refused")
    except confluent_kafka.KafkaException as problem:
        error = problem.args[0]
        return f"{error.name()} {error.str().partition('error: ')[2].partition(' (after')[0]}"
    except (kafka.errors.KafkaError, aiokafka.errors.KafkaError) as problem:
        return f"{type(problem).__name__} {problem}"
    raise AssertionError(f"{client.name} wrote to {topic}")


def accepted(kind, case, login):
    """Writes and reads the user's topic, and is refused at another. Anything else ends the driver."""
    client, name = kind(login), f"{kind.name}.{case}"
    assert client.read(login.user, client.write(login.user, name.encode())) == name.encode(), name
    line(name, f"written and read; {refusal(client, FORBIDDEN)}")


def refused(kind, case, login):
    line(f"{kind.name}.{case}", refusal(kind(login), login.user))
