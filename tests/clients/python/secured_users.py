"""The first driver at a secured broker: makes the users, topics and ACLs that the drivers of the clients count on."""

import json
import os
import socket
import struct

from answers import BROKER, EVERY_ACL, answer
from answers_topics import make
from outcome import line
from secured import FILES, FORBIDDEN, keep_secret, secret
from secured_requests import PREFIXED, SCRAM, acl, add_acls, add_users

# Users of PLAIN, SCRAM, OAUTHBEARER, a certificate, and an access key.
NAMES = ("paula", "sam", "olivia", "carol", "ida")
# The name in a certificate that no mapping rule fits, as RFC 2253 writes it.
UNMAPPED = "1.2.840.113549.1.9.1=#1610756c6c61406578616d706c652e636f6d,CN=Ulla,OU=a\\+b,O=Müller\\, Söhne,C=DE"
ACCOUNTS_API = 20_004


def issue_access_key(user):
    """Asks Weir for a key, and leaves it for the harness, which gives it to the later drivers."""
    frame = struct.pack(">hhih", ACCOUNTS_API, 0, 1, -1) + json.dumps({"CreateAccessKey": {"user": user}}).encode()
    with socket.create_connection(BROKER.address, 30) as connection, connection.makefile("rwb") as stream:
        stream.write(struct.pack(">i", len(frame)) + frame)
        stream.flush()
        listing, key = json.loads(stream.read(*struct.unpack(">i", stream.read(4)))[4:])["Created"]
    keep_secret("access-key", bytes(key))
    (FILES / "access-key.properties").write_text(f"AWS_ACCESS_KEY_ID={listing['id']}\nAWS_SECRET_ACCESS_KEY={bytes(key).decode()}\n")


make(*NAMES, "ulla", FORBIDDEN)
for mechanism in SCRAM:
    add_users(["sam"], secret("sam"), mechanism)
add_acls([acl(user, operation, "Topic", topic) for user, topic in [*zip(NAMES, NAMES), (UNMAPPED, "ulla")] for operation in ("Read", "Write")]
         + [acl(user, "Read", "Group", user, PREFIXED) for user in NAMES])
# The coordinators' topics are made now, so that no client waits for them.
for key_type in (0, 1):
    answer("FindCoordinator", 3, key="any", keyType=key_type)
if "IAM_BOOTSTRAP" in os.environ:
    issue_access_key("ida")
line("acls", sum(len(resource["acls"]) for resource in answer("DescribeAcls", 3, **EVERY_ACL)["resources"]))
