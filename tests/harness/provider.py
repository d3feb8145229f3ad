"""An OAuth provider on loopback. It insists on PKCE and the client's secret, and takes each code once."""

import base64
import hashlib
import hmac
import json
import secrets
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode, urlsplit


def encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Provider(ThreadingHTTPServer):
    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), TokenEndpoint)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.key = secrets.token_bytes(32)
        self.codes = {}
        keys = folder / "keys.json"
        keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": encoded(self.key)}]}))
        self.settings = {
            "sasl.oauthbearer.jwks.endpoint.url": keys.as_uri(),
            "sasl.oauthbearer.expected.issuer": self.url,
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.clock.skew.seconds": 0,
            "console.oauth.client.id": "console",
            "console.oauth.client.secret": "top:secret",
            "console.oauth.authorization.endpoint.url": f"{self.url}/authorize?audience=kafka",
            "console.oauth.token.endpoint.url": f"{self.url}/token",
        }
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def token(self, **claims):
        claims = {"iss": self.url, "aud": "kafka", "iat": time.time(), "exp": time.time() + 3600, **claims}
        signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
        return f"{signed}.{encoded(hmac.digest(self.key, signed.encode(), 'sha256'))}"

    def authorize(self, address, **claims):
        """Stands for a user who signs in at `address`. Returns the path to which the browser is sent back."""
        assert address.startswith(f"{self.url}/authorize?audience=kafka&client_id=console&scope=openid&")
        asked = dict(parse_qsl(urlsplit(address).query))
        code = secrets.token_hex()
        assert (asked["response_type"], asked["code_challenge_method"]) == ("code", "S256")
        self.codes[code, asked["code_challenge"], asked["redirect_uri"]] = self.token(**claims)
        return f"{urlsplit(asked['redirect_uri']).path}?{urlencode({'code': code, 'state': asked['state']})}"


class TokenEndpoint(BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        assert form["grant_type"] == "authorization_code"
        assert base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")) == b"console:top%3Asecret"
        challenge = encoded(hashlib.sha256(form["code_verifier"].encode()).digest())
        token = self.server.codes.pop((form["code"], challenge, form["redirect_uri"]), None)
        self.send_response(200 if token else 400)
        self.end_headers()
        self.wfile.write(json.dumps({"access_token": token} if token else {"error": "invalid_grant"}).encode())
