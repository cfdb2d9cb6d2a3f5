"""A real server that trusts a mock issuer, behind a relay that records batches and can lose responses."""

import base64
import contextlib
import hashlib
import http.client
import http.server
import json
import math
import os
import pathlib
import ssl
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any

from harness import Server, command, eventually

# The standard library cannot make keys. This RSA key consists of Mersenne primes, so it is no secret.
PRIMES = [2**exponent - 1 for exponent in (521, 607, 1279)]
MODULUS = math.prod(PRIMES)
PRIVATE = pow(65537, -1, math.lcm(*(prime - 1 for prime in PRIMES)))
SIZE = (MODULUS.bit_length() + 7) // 8
SHA256_INFO = bytes.fromhex("3031300d060960864801650304020105000420")

Response = tuple[int, dict[str, str], bytes]
Answer = Callable[[str, str, bytes], Response | None]  # gets the path, the token and the body


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def serve(stack: contextlib.ExitStack, answer: Answer, tls: ssl.SSLContext | None = None) -> str:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            token = self.headers.get("Authorization", "").removeprefix("Bearer ")
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if response := answer(self.path, token, body):
                status, headers, text = response
                self.send_response(status)
                for header in {**headers, "Content-Length": str(len(text)), "Connection": "close"}.items():
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(text)

        do_POST = do_GET

        def log_message(self, *_: object) -> None:
            pass

    server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    server.handle_error = lambda *_: None
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
    stack.callback(server.shutdown)
    return f"127.0.0.1:{server.server_port}"


class Issuer:
    def __init__(self, stack: contextlib.ExitStack, certs: pathlib.Path) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certs / "server.crt", certs / "server.key")
        self.key_id, self.down = "first", False
        self.url = "https://" + serve(stack, self._answer, tls)

    def _answer(self, *_: object) -> Response:
        """One document serves for both the discovery and the keys."""
        key = {"kty": "RSA", "kid": self.key_id, "e": "AQAB", "n": encode(MODULUS.to_bytes(SIZE, "big"))}
        document = {"issuer": self.url, "jwks_uri": self.url + "/keys", "keys": [key]}
        return 503 if self.down else 200, {}, json.dumps(document).encode()

    def token(self, lifetime: int = 3600, **claims: str) -> str:
        usual = {"iss": self.url, "sub": "job", "aud": "dlm", "jti": os.urandom(8).hex()}
        parts = {"alg": "RS256", "kid": self.key_id}, {**usual, "exp": int(time.time()) + lifetime, **claims}
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        digest = b"\0" + SHA256_INFO + hashlib.sha256(signed.encode()).digest()
        padded = int.from_bytes(b"\1" + digest.rjust(SIZE - 2, b"\xff"), "big")
        return f"{signed}.{encode(pow(padded, PRIVATE, MODULUS).to_bytes(SIZE, 'big'))}"


class Site(contextlib.ExitStack):
    def __init__(self) -> None:
        super().__init__()
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.token_file, self._certs = self.directory / "token", self.directory / "certs"
        for args in "ca", "issue server --host 127.0.0.1", "issue admin":
            command("certs", *args.split(), cwd=self.directory)
        self._tls = ssl.create_default_context(cafile=self._certs / "ca.crt")
        self.issuer = Issuer(self, self._certs)
        self.results: list[tuple[str, str, int]] = []  # each with its token and operation
        self.loses: Callable[[str], bool] = lambda _: False  # the responses to a token
        self.polls, self.drops_renewals = 0, False
        self._servers = self.enter_context(contextlib.ExitStack())  # they outlast the clients
        self.start()
        rights = "admin operate\n@oidc:ci:* acquire,append job/*\n@oidc:ci:other acquire other/*\n"
        (self.directory / "rights").write_text(rights)
        self.dlm("rights", "set", self.directory / "rights", "--yes")
        self.address = serve(self, self._relay)
        self.first = self.write(self.issuer.token())
        eventually(lambda: self.may_read(self.first))

    def start(self, data: str = "data") -> None:
        certs = self._certs
        flags = ["--data", self.directory / data, "--tls-client-ca", certs / "ca.crt"]
        flags += ["--tls-cert", certs / "server.crt", "--tls-key", certs / "server.key"]
        flags += ["--oidc-issuer", "ci=" + self.issuer.url, "--oidc-ca", f"ci={certs}/ca.crt"]
        server = Server(*flags, "--oidc-audience", "dlm", operator=self._admin())
        self.server = self._servers.enter_context(server)

    def restart(self, data: str = "data") -> None:
        self.server.process.kill()  # its address stays reserved
        self.server.process.wait()
        self.start(data)

    def _admin(self) -> list[Any]:
        certs = self._certs
        return ["--ca", certs / "ca.crt", "--cert", certs / "admin.crt", "--key", certs / "admin.key"]

    def dlm(self, *args: Any) -> str:
        return self.server.dlm(*args, *self._admin())

    def write(self, token: str) -> str:
        (self.directory / "new").write_text(token + "\n")
        os.replace(self.directory / "new", self.token_file)
        return token

    def may_read(self, token: str, lock: str = "job/unused") -> bool:
        return self._ask("/v1/locks/" + lock, token, b"")[0] == 200

    def expect(self, token: str, operation: str, status: int = 200) -> None:
        eventually(lambda: (token, operation, status) in self.results)

    def expire(self, *locks: str) -> str:
        """Returns an expired token that the sessions of these locks remember, however slow the machine is."""
        for lifetime in 2, 4, 8, 16, 32:
            token = self.write(self.issuer.token(lifetime))
            eventually(lambda token=token: not self.may_read(token))
            if all(self.may_read(token, lock) for lock in locks):
                return token
        raise AssertionError("the sessions were not renewed with the new token")

    def _ask(self, path: str, token: str, body: bytes) -> Response:
        headers = {"Authorization": "Bearer " + token, "Content-Type": "application/json"}
        connection = http.client.HTTPSConnection(self.server.address, context=self._tls)
        with contextlib.closing(connection):
            connection.request("POST" if body else "GET", path, body or None, headers)
            response = connection.getresponse()
            own = {name: value for name, value in response.getheaders() if name.startswith("Dlm-")}
            return response.status, own, response.read()

    def _relay(self, path: str, token: str, body: bytes) -> Response | None:
        if self.drops_renewals and b'"renew"' in body:
            return None
        if path.endswith("/poll"):  # shorter, so that it keeps up with a clock that the test moves
            self.polls += 1
            body = json.dumps({**json.loads(body), "poll": 0.2}).encode()
        status, _, text = response = self._ask(path, token, body)
        for index, request in enumerate(json.loads(body or "{}").get("requests", ())):
            result = json.loads(text)["results"][index]["status"] if status == 200 else status
            self.results.append((token, request["op"], result))
        return None if self.loses(token) else response
