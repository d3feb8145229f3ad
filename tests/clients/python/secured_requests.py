"""Requests by hand at a secured broker: connections that log in, and the users and ACLs that the super user makes."""

import base64
import functools
import hashlib
import hmac
import secrets

from answers import EVERY_ACL, Broker, answer, codes
from outcome import until
from secured import address, keep_secret

SCRAM = {"SCRAM-SHA-256": (1, "sha256"), "SCRAM-SHA-512": (2, "sha512")}
ITERATIONS = 4096
SALT = secrets.token_bytes(16)
RESOURCE_TYPES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5, "DelegationToken": 6, "User": 7}
OPERATIONS = {name: code for code, name in enumerate(
    "All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite CreateTokens DescribeTokens".split(), 2)}
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3


@functools.cache
def salted(password, digest, salt=SALT, iterations=ITERATIONS):
    """The salted password, with which a client can log in as well as with the password."""
    value = hashlib.pbkdf2_hmac(digest, password.encode(), salt, iterations)
    keep_secret(f"salted-{secrets.token_hex(4)}", value)
    return value


def authenticate(broker, message):
    return broker.ask("SaslAuthenticate", 2, {"authBytes": message})


def scram(broker, user, password, digest="sha256", first="n,,n={user},r={nonce}", last="c=biws,r={nonce}"):
    """Sends the messages of RFC 5802, made from the patterns `first` and `last`, and returns the last answer."""
    first = first.format(user=user, nonce=secrets.token_hex(12))
    answered = authenticate(broker, first)
    if answered.get("errorCode") != 0:
        return answered
    challenge = answered["authBytes"].decode()
    told = dict(part.split("=", 1) for part in challenge.split(","))
    key = salted(password, digest, base64.b64decode(told["s"]), int(told["i"]))
    last = last.format(nonce=told["r"])
    signed = f"{first.split(',', 2)[2]},{challenge},{last}".encode()
    client_key = hmac.digest(key, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, client_key).digest(), signed, digest)
    return authenticate(broker, f"{last},p={base64.b64encode(bytes(a ^ b for a, b in zip(client_key, signature))).decode()}")


class LoggedIn(Broker):
    """A connection of a SCRAM user, who logs in again where the broker closes it."""

    def __init__(self, user, password):
        super().__init__(address("SASL_PLAINTEXT"))
        self.user, self.password = user, password

    def ask(self, api, version, fields):
        if self.stream is None:
            super().ask("SaslHandshake", 1, {"mechanism": "SCRAM-SHA-256"})
            answered = scram(self, self.user, self.password)
            assert answered.get("errorCode") == 0, f"{self.user} cannot log in: {answered}"
        return super().ask(api, version, fields)


def succeed(api, version, **fields):
    """One request of the super user, which must succeed."""
    answered = answer(api, version, **fields)
    assert codes(answered) == {0} and "connection" not in answered, f"{api}: {answered}"
    return answered


def add_users(names, password, mechanism="SCRAM-SHA-256"):
    """Makes SCRAM users, and waits until the broker knows them."""
    code, digest = SCRAM[mechanism]
    succeed("AlterUserScramCredentials", 0, upsertions=[
        {"name": name, "mechanism": code, "iterations": ITERATIONS, "salt": SALT, "saltedPassword": salted(password, digest)} for name in names])

    def are_known():
        results = answer("DescribeUserScramCredentials", 0, users=[{"name": name} for name in names])["results"]
        return all(code in [info["mechanism"] for info in result["credentialInfos"]] for result in results)
    until("the users", are_known)


def acl(user, operation, resource_type, name, pattern=LITERAL, permission=ALLOW, host="*"):
    return {"resourceType": RESOURCE_TYPES[resource_type], "resourceName": name, "resourcePatternType": pattern, "principal": f"User:{user}", "host": host,
            "operation": OPERATIONS[operation], "permissionType": permission}


def add_acls(acls):
    """Makes ACLs, and waits until the broker applies the last of them."""
    succeed("CreateAcls", 3, creations=acls)
    last = acls[-1]
    wanted = {**EVERY_ACL, "resourceNameFilter": last["resourceName"], "principalFilter": last["principal"], "operation": last["operation"]}
    until("the ACLs", lambda: answer("DescribeAcls", 3, **wanted)["resources"])
