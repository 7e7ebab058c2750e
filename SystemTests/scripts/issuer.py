"""An issuer of tokens for tests, on a free port of 127.0.0.1: its key set, and a token endpoint for the client
"client" with the secret "a secret". It signs with OpenSSL's command line."""

import base64
import http.server
import json
import os
import subprocess
import threading
import time
import urllib.parse

CLIENT = ("client", "a secret")


def text(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments, data=None):
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


class Key:
    """An RSA key that tokens are signed with."""

    def __init__(self, directory, name):
        self.name = name
        self.path = os.path.join(directory, f"{name}.pem")
        openssl("genrsa", "-out", self.path, "2048")
        modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().strip().split("=")[1]
        self.public = {"kty": "RSA", "use": "sig", "kid": name, "n": text(bytes.fromhex(modulus)), "e": "AQAB"}

    def sign(self, claims):
        parts = [{"alg": "RS256", "kid": self.name}, claims]
        signed = ".".join(text(json.dumps(part).encode()) for part in parts).encode()
        return f"{signed.decode()}.{text(openssl('dgst', '-sha256', '-sign', self.path, data=signed))}"


class Issuer:
    def __init__(self, directory):
        self.directory = directory
        self.key = Key(directory, "first")
        self.keys = [self.key]
        self.requests = []
        issuer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self, status, body):
                data = json.dumps(body).encode()
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            def do_GET(self):
                issuer.requests.append(self.path)
                self.answer(200, {"keys": [key.public for key in issuer.keys]})

            def do_POST(self):
                issuer.requests.append(self.path)
                form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
                expected = "Basic " + base64.b64encode(":".join(CLIENT).encode()).decode()
                if self.headers["Authorization"] != expected or form["grant_type"] != ["client_credentials"]:
                    return self.answer(401, {"error": "invalid_client", "error_description": "wrong secret"})
                token = issuer.token("service", scope=" ".join(form.get("scope", [])))
                self.answer(200, {"access_token": token, "token_type": "Bearer", "expires_in": 3600})

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def replace_key(self):
        """Tokens are signed with a new key from now on."""
        self.key = Key(self.directory, f"after-{self.key.name}")
        self.keys = [self.key]

    def token(self, user, seconds=3600, **claims):
        now = int(time.time())
        own = {"iss": self.url, "aud": "dmq", "sub": user, "iat": now, "exp": now + seconds}
        return self.key.sign(own | claims)
