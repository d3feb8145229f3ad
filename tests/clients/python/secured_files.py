"""Makes the files of a secured run in the directory that it is given: certificates, passwords, tokens with their keys, and the brokers' settings.

Each secret is new, and is a file of its own below `secrets/`. The drivers read them there and add those that brokers issue; `secret_scan.py` looks for all of them.
"""

import base64
import hashlib
import hmac
import json
import pathlib
import secrets
import string
import subprocess
import sys
import time

FILES = pathlib.Path(sys.argv[1]).resolve()
TEMPLATES = pathlib.Path(__file__).parents[1] / "secured"
PASSWORDS = ("admin", "paula", "sam", "tina", "matrix", "wrong", "store", "token_key")


def openssl(*arguments, given=b""):
    return subprocess.run(["openssl", *arguments], input=given, cwd=FILES, check=True, capture_output=True).stdout


def keep(name, secret):
    (FILES / "secrets" / name).write_text(secret)
    return secret


def certificate(name, subject, authority=None, days=30, extension="basicConstraints=CA:FALSE"):
    """Writes NAME.key and NAME.pem; unless it is an authority, also both as NAME.p12."""
    new = ["req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key", "-utf8", "-subj", subject]
    if authority is None:
        openssl(*new, "-x509", "-addext", "keyUsage=keyCertSign", "-out", f"{name}.pem")
        return
    request = openssl(*new, "-addext", extension)
    openssl("x509", "-req", "-CA", f"{authority}.pem", "-CAkey", f"{authority}.key", "-days", str(days), "-copy_extensions", "copy", "-out", f"{name}.pem", given=request)
    openssl("pkcs12", "-export", "-inkey", f"{name}.key", "-in", f"{name}.pem", "-passout", "file:secrets/store", "-out", f"{name}.p12")


def certificates():
    certificate("authority", "/CN=weir tests")
    # A client offers only a certificate whose issuer has a name that the broker asks for.
    certificate("impostor", "/CN=weir tests")
    certificate("broker", "/CN=localhost", "authority", extension="subjectAltName=DNS:localhost,IP:127.0.0.1")
    certificate("carol", "/O=Weir Tests/OU=clients/CN=Carol", "authority")
    certificate("unmapped", "/C=DE/O=Müller, Söhne/OU=a\\+b/CN=Ulla/emailAddress=ulla@example.com", "authority")
    certificate("expired", "/O=Weir Tests/OU=clients/CN=Carol", "authority", days=-1)
    certificate("forged", "/O=Weir Tests/OU=clients/CN=Carol", "impostor")
    keep("broker-key", "".join((FILES / "broker.key").read_text().splitlines()[1:-1]))


def url_safe(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def token(name, key="provider.key", algorithm="RS256", key_id="first", **changed):
    now = int(time.time())
    claims = {"iss": "the-provider", "aud": "brokers", "sub": "olivia", "scope": "kafka", "iat": now - 7200, "exp": now + 7200, **changed}
    parts = {"alg": algorithm, "kid": key_id, "typ": "JWT"}, {claim: value for claim, value in claims.items() if value is not None}
    signed = ".".join(url_safe(json.dumps(part).encode()) for part in parts).encode()
    sign = {
        "RS256": lambda: openssl("dgst", "-sha256", "-sign", key, given=signed),
        "HS256": lambda: hmac.digest(openssl("pkey", "-in", key, "-pubout"), signed, hashlib.sha256),
        "none": lambda: b"",
    }
    keep(f"token-{name}", f"{signed.decode()}.{url_safe(sign[algorithm]())}")


def tokens():
    for key in ("provider.key", "another-provider.key"):
        openssl("genrsa", "-out", key, "2048")
    modulus = bytes.fromhex(openssl("rsa", "-in", "provider.key", "-noout", "-modulus").decode().removeprefix("Modulus="))
    keys = [{"kty": "RSA", "kid": "first", "use": "sig", "alg": "RS256", "n": url_safe(modulus), "e": "AQAB"}]
    (FILES / "jwks.json").write_text(json.dumps({"keys": keys}))
    token("good")
    token("several-audiences", aud=["strangers", "others"])
    token("no-scope", scope=None)
    token("wrong-audience", aud="strangers")
    token("no-audience", aud=None)
    token("wrong-issuer", iss="another-provider")
    token("wrong-key", key="another-provider.key")
    token("unknown-key-id", key_id="second")
    token("unsigned", algorithm="none")
    token("public-key-as-secret", algorithm="HS256")
    token("expired", exp=int(time.time()) - 3600)
    token("not-yet-valid", nbf=int(time.time()) + 3600)
    token("no-expiry", exp=None)
    token("no-issue-time", iat=None)
    token("no-subject", sub=None)


def main():
    (FILES / "secrets").mkdir(parents=True)
    passwords = {name: keep(name, secrets.token_hex(12)) for name in PASSWORDS}
    keep("sealing-key", base64.b64encode(secrets.token_bytes(32)).decode())
    certificates()
    tokens()
    for name in ("server.properties", "weir.properties"):
        (FILES / name).write_text(string.Template((TEMPLATES / name).read_text()).substitute(passwords, files=FILES))


main()
