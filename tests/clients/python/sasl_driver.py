"""The answers of a login, by requests that no client library shapes: good and wrong passwords and tokens, and messages out of order."""

import struct
import time

from answers import Broker
from outcome import line
from secured import FILES, address, secret
from secured_requests import add_users, authenticate, scram

TOKENS = sorted(path.name for path in (FILES / "secrets").glob("token-*"))


def begun(mechanism, listener="SASL_PLAINTEXT", version=1):
    broker = Broker(address(listener))
    assert broker.ask("SaslHandshake", version, {"mechanism": mechanism})["errorCode"] == 0
    return broker


def is_served(broker):
    """Whether this connection, and no new one, gets an answer that needs a login."""
    return broker.stream is not None and "connection" not in broker.ask("Metadata", 12, {"topics": []})


def tell(case, broker, answered):
    """Prints the last answer of a login without its random parts, and what becomes of the connection."""
    if answered.get("authBytes", b"").startswith(b"v="):
        answered["authBytes"] = "the server's signature"
    if answered.get("sessionLifetimeMs", 0) > 60_000:
        answered["sessionLifetimeMs"] = "until the token expires"
    if "mechanisms" in answered:
        answered["mechanisms"].sort()
    line(case, f"{answered}, then {'served' if is_served(broker) else 'closed'}")


def one_message(case, mechanism, message, listener="SASL_PLAINTEXT"):
    broker = begun(mechanism, listener)
    tell(case, broker, authenticate(broker, message))
    return broker


def handshakes():
    for mechanism in ("GSSAPI", "plain", "", "SCRAM-SHA-1"):
        broker = Broker(address("SASL_PLAINTEXT"))
        tell(f"handshake.{mechanism or 'empty'}", broker, broker.ask("SaslHandshake", 1, {"mechanism": mechanism}))
    for moment, broker in (("first", Broker(address("SASL_PLAINTEXT"))), ("after the handshake", begun("PLAIN"))):
        tell(f"order.Metadata {moment}", broker, broker.ask("Metadata", 12, {"topics": []}))
    broker = Broker(address("SASL_PLAINTEXT"))
    tell("order.no handshake", broker, authenticate(broker, f"\0paula\0{secret('paula')}"))
    broker = begun("PLAIN")
    tell("order.two handshakes", broker, broker.ask("SaslHandshake", 1, {"mechanism": "PLAIN"}))
    for case, password in (("good", "paula"), ("wrong password", "wrong")):
        broker, message = begun("PLAIN", version=0), f"\0paula\0{secret(password)}".encode()
        broker.stream.write(struct.pack(">i", len(message)) + message)
        broker.stream.flush()
        line(f"bare frames.{case}", f"{broker.stream.read(4)}, then {'served' if is_served(broker) else 'closed'}")


def plain():
    good, wrong = secret("paula"), secret("wrong")
    messages = {
        "good": f"\0paula\0{good}", "as herself": f"paula\0paula\0{good}", "as another": f"admin\0paula\0{good}", "wrong password": f"\0paula\0{wrong}",
        "unknown user": f"\0nobody\0{wrong}", "no user": f"\0\0{good}", "no password": "\0paula\0",
        "two parts": f"paula\0{good}", "four parts": f"\0paula\0{good}\0", "long user": f"\0{'u' * 100_000}\0{wrong}", "too long": f"\0{'u' * 1_000_000}\0{wrong}",
        # The scan for secrets fails if a broker logs this name.
        "password as the user": f"\0{good}\0paula", "user of SCRAM": f"\0sam\0{secret('sam')}",
    }
    for case, message in messages.items():
        one_message(f"PLAIN.{case}", "PLAIN", message)


def scram_logins():
    good, wrong = secret("sam"), secret("wrong")
    add_users(["sasl=odd,name", "sasl-only-256"], good)
    for mechanism, digest in (("SCRAM-SHA-256", "sha256"), ("SCRAM-SHA-512", "sha512")):
        attempts = {
            "good": ("sam", good, {}), "wrong password": ("sam", wrong, {}), "unknown user": ("nobody", wrong, {}), "one mechanism": ("sasl-only-256", good, {}),
            "escaped name": ("sasl=3Dodd=2Cname", good, {}), "badly escaped name": ("sasl=odd", good, {}),
            "as himself": ("sam", good, {"first": "n,a=sam,n={user},r={nonce}", "last": "c=bixhPXNhbSw=,r={nonce}"}),
            "as another": ("sam", good, {"first": "n,a=admin,n={user},r={nonce}", "last": "c=bixhPWFkbWluLA==,r={nonce}"}),
            "channel binding": ("sam", good, {"first": "p=tls-unique,,n={user},r={nonce}"}),
            "unknown extension": ("sam", good, {"first": "n,,n={user},r={nonce},colour=red"}),
            "unknown token": ("nobody", wrong, {"first": "n,,n={user},r={nonce},tokenauth=true"}),
            "wrong nonce": ("sam", good, {"last": "c=biws,r=another"}),
            "password as the user": (good, wrong, {}),
            "no SCRAM": ("sam", good, {"first": "hello"}),
        }
        for case, (user, password, patterns) in attempts.items():
            broker = begun(mechanism)
            tell(f"{mechanism}.{case}", broker, scram(broker, user, password, digest, **patterns))


def bearer(case, token, header="n,,", more=""):
    """A refused token is answered with a reason, which the client acknowledges before the login fails (RFC 7628)."""
    broker = begun("OAUTHBEARER")
    answered = authenticate(broker, f"{header}\1auth=Bearer {token}\1{more}\1")
    if answered.get("errorCode") == 0 and answered["authBytes"]:
        line(f"OAUTHBEARER.{case}", answered["authBytes"].decode())
        answered = authenticate(broker, b"\1")
    tell(f"OAUTHBEARER.{case}", broker, answered)


def tokens():
    for name in TOKENS:
        bearer(name.removeprefix("token-"), secret(name))
    good = secret("token-good")
    bearer("as herself", good, header="n,a=olivia,")
    bearer("as another", good, header="n,a=admin,")
    bearer("an extension", good, more="cluster=one\1")
    bearer("no JWT", "abc")
    one_message("OAUTHBEARER.no message of it", "OAUTHBEARER", "hello")


def renewals():
    paula = f"\0paula\0{secret('paula')}"
    again, other_mechanism, wrong, idle = (one_message("session.begins", "PLAIN", paula, "RENEWING") for _ in range(4))
    again.ask("SaslHandshake", 1, {"mechanism": "PLAIN"})
    tell("session.renewed", again, authenticate(again, paula))
    tell("session.another mechanism", other_mechanism, other_mechanism.ask("SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"}))
    wrong.ask("SaslHandshake", 1, {"mechanism": "PLAIN"})
    tell("session.wrong password", wrong, authenticate(wrong, f"\0paula\0{secret('wrong')}"))
    add_users(["sasl-other"], secret("sam"), "SCRAM-SHA-512")
    changed = begun("SCRAM-SHA-512", "RENEWING")
    scram(changed, "sam", secret("sam"), "sha512")
    changed.ask("SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"})
    tell("session.another user", changed, scram(changed, "sasl-other", secret("sam"), "sha512"))
    # The passing of the session's two seconds is what is tested.
    time.sleep(2.1)
    line("session.expired", "served" if is_served(idle) else "closed")
    again.ask("SaslHandshake", 1, {"mechanism": "PLAIN"})
    tell("session.renewed after its end", again, authenticate(again, paula))


handshakes()
plain()
scram_logins()
tokens()
renewals()
