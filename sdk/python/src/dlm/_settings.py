"""Addresses and credentials, from arguments or from the environment variables of the dlm command."""

import contextlib
import filecmp
import functools
import hashlib
import ipaddress
import os
import pathlib
import re
import ssl
import urllib.parse
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn

from ._errors import InvalidArgument

Path = str | os.PathLike[str]

WITHHELD = (
    "the inherited access token was withheld, because the client uses neither the inherited addresses "
    "nor the inherited CA; to send it, name its file with token_file"
)

_DEFAULT_SERVER = "127.0.0.1:50051"
_FILE_LIMIT = 1 << 20
_JWT_LIMIT = 8 << 10
_JWT = re.compile(r"e[wy][\w-]*\.[\w-]*\.[\w-]*", re.ASCII)
_LONG_NAME = 100  # a file's name can look like a JWT, but every signed JWT is longer than this


@dataclass(frozen=True)
class Address:
    host: str
    port: int
    scheme: str  # "http", "https" or ""

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def is_local(self) -> bool:
        with contextlib.suppress(ValueError):
            return ipaddress.ip_address(self.host).is_loopback
        return self.host == "localhost"


def parse_address(text: str) -> Address:
    with contextlib.suppress(ValueError):
        url = urllib.parse.urlsplit(text if "://" in text else "//" + text)
        port = url.port or {"http": 80, "https": 443}.get(url.scheme)
        plain = url.path in ("", "/") and not (url.query or url.username or re.search(r"\s", text))
        if url.hostname and port and plain and url.scheme in ("", "http", "https"):
            return Address(url.hostname.encode("idna").decode(), port, url.scheme)
    raise InvalidArgument(f"invalid server address {text!r}: expected HOST:PORT or https://HOST:PORT")


class Reloading[T]:
    """A value that is loaded again when its files change. A failed reload keeps the previous value."""

    def __init__(self, paths: Sequence[Path], load: Callable[[], T]) -> None:
        self._paths, self._load = paths, load
        self._version, self._content = self._stat(), self._digest()
        self._value = load()

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._paths, self._load)

    def get(self) -> T:
        with contextlib.suppress(InvalidArgument):
            if (version := self._stat()) != self._version:
                content = self._digest()
                if content is None or content != self._content:
                    self._value = self._load()
                self._version, self._content = version, content
        return self._value

    def _digest(self) -> list[bytes] | None:
        """Files are often written again unchanged. A pipe has no digest, because it can be read only once."""
        with contextlib.suppress(OSError):
            if all(map(os.path.isfile, self._paths)):
                return [hashlib.sha256(pathlib.Path(path).read_bytes()).digest() for path in self._paths]
        return None

    def _stat(self) -> list[tuple[int, int, int]]:
        versions = []
        for path in self._paths:
            try:
                info = os.stat(path)
            except OSError as e:
                raise InvalidArgument(f"cannot read {path}: {e.strerror}") from e
            if info.st_size > _FILE_LIMIT:
                raise InvalidArgument(f"{path} is larger than 1 MiB, too large for a certificate or a token")
            versions.append((info.st_ino, info.st_size, info.st_mtime_ns))
        return versions


def _read_text(path: Path) -> str:
    try:
        with open(path, "rb") as file:
            data = file.read(_FILE_LIMIT)
    except OSError as e:
        raise InvalidArgument(f"cannot read {path}: {e.strerror}") from e
    return data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")


def _checked_token(text: str, source: Path) -> str:
    text = text.strip()  # never quoted: it may be another secret
    if not _JWT.fullmatch(text) and not re.fullmatch(r"dlm_[!-~]{1,4092}", text):
        expected = "one word that starts with dlm_, or a JWT"
        raise InvalidArgument(f"{source}: malformed access token: expected {expected}")
    if len(text) > _JWT_LIMIT:
        raise InvalidArgument(f"{source}: the JWT has {len(text)} bytes; the limit is {_JWT_LIMIT}")
    return text


def _load_token(path: Path) -> str:
    return _checked_token(_read_text(path), path)


def _same[T](value: T) -> T:
    """Unlike a lambda, it can be pickled."""
    return value


def _load_tls(ca: Path | None, cert: Path | None, key: Path | None) -> ssl.SSLContext:
    def refuse_password() -> NoReturn:
        raise InvalidArgument(f"{key} is encrypted; decrypt it, or pass an ssl_context")

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if ca:
            context.load_verify_locations(cadata=_read_text(ca).encode("ascii", "ignore").decode() or " ")
        else:
            context.load_default_certs()
    except ssl.SSLError as e:
        raise InvalidArgument(f"{ca} holds no CA certificate in PEM format") from e
    try:
        if cert:
            context.load_cert_chain(cert, key, refuse_password)
    except OSError as e:
        raise InvalidArgument(f"cannot use the certificate {cert} with the key {key or cert}: {e}") from e
    return context


def _passed_on() -> list[tuple[str, str]]:
    """Returns the settings of the dlm command that runs this job. "own" marks its user's variables."""
    return urllib.parse.parse_qsl(os.environ.get("DLM_INHERITED_CLUSTER", ""))


def _is_inherited(setting: str, value: str) -> bool:
    """Reports whether the dlm command has passed a variable on to this job."""
    if listed := _passed_on():
        return (setting, value) in listed
    return bool(os.environ.get("DLM_LOCK"))  # a container may get the variables without the list


def _credentials(given: dict[str, Path | None]) -> tuple[dict[str, Path], dict[str, Path]]:
    """Returns the files that the program or its user has chosen, and those that its job has inherited."""
    own: dict[str, Path] = {}
    inherited: dict[str, Path] = {}
    for setting, path in given.items():
        if path:
            own[setting] = path
        elif value := os.environ.get("DLM_" + setting.upper().replace("-", "_")):
            (inherited if _is_inherited(setting, value) else own)[setting] = value
    return own, inherited


def _without_overruled(inherited: dict[str, Path], own: dict[str, Path], has_token: bool) -> dict[str, Path]:
    """An inherited credential of the other kind could change the client's identity, or be unreadable."""
    overruled = []
    wants_cert = "key" in own or ("own", "cert") in _passed_on()  # a proxy may need it beside a token
    if "cert" in own:
        overruled = ["token-file"]
        if "key" in inherited and "PRIVATE KEY-----" in _read_text(own["cert"]):
            overruled.append("key")
    elif not wants_cert and (has_token or "token-file" in own):
        overruled = ["cert", "key"]
    return {setting: path for setting, path in inherited.items() if setting not in overruled}


def _inherited_addresses() -> set[tuple[str, int]]:
    """Returns the addresses that the dlm command has used, and the others of its named cluster."""
    lists = [value for field, value in _passed_on() if field in ("address", "server")]
    found = set()
    for text in (",".join(lists) or os.environ.get("DLM_SERVER") or _DEFAULT_SERVER).split(","):
        with contextlib.suppress(InvalidArgument):
            address = parse_address(text.strip())
            found.add((address.host, address.port))
    return found


def _is_inherited_ca(ca: Path) -> bool:
    listed = dict(_passed_on())
    inherited = listed.get("ca") if listed else os.environ.get("DLM_CA")
    if not inherited:
        return False
    with contextlib.suppress(OSError):
        return os.fspath(ca) == inherited or filecmp.cmp(ca, inherited, shallow=False)
    return False


def _may_send_inherited_token(addresses: list[Address], ca: Path | None) -> bool:
    """Any other server could use the token on the job's cluster. `ca` is the file that verifies them."""
    if ("own", "token-file") in _passed_on():  # the user's variable works as it does outside the job
        return True
    if {(address.host, address.port) for address in addresses} <= _inherited_addresses():
        return True
    return ca is not None and _is_inherited_ca(ca)


class Settings:
    """What a client needs to reach its servers. Mistakes are reported here, before any request."""

    def __init__(
        self,
        servers: str | Sequence[str] | None,
        ca: Path | None,
        cert: Path | None,
        key: Path | None,
        ssl_context: ssl.SSLContext | None,
        token: str | None,
        token_file: Path | None,
    ) -> None:
        if servers is None:
            servers = os.environ.get("DLM_SERVER") or _DEFAULT_SERVER
        texts = servers.split(",") if isinstance(servers, str) else servers
        self.addresses = list(dict.fromkeys(parse_address(t.strip()) for t in texts if t.strip()))
        if not self.addresses:
            raise InvalidArgument("the list of servers is empty")

        own, inherited = _credentials({"ca": ca, "cert": cert, "key": key, "token-file": token_file})
        schemes = {address.scheme for address in self.addresses}
        inherits_token = "token-file" in inherited and token is None and "cert" not in own
        if schemes == {"http"} and inherited.keys() & {"ca", "cert"}:  # they are for another cluster
            inherited = {}
        chosen = own | _without_overruled(inherited, own, token is not None)
        ca, cert, key = chosen.get("ca"), chosen.get("cert"), chosen.get("key")
        if inherits_token and not _may_send_inherited_token(self.addresses, None if ssl_context else ca):
            chosen.pop("token-file", None)
        self.withholds_token = inherits_token and "token-file" not in chosen

        self.tls: Callable[[], ssl.SSLContext] | None = None
        if ssl_context:
            self.tls = functools.partial(_same, ssl_context)
        elif key and not cert:
            raise InvalidArgument("a key (DLM_KEY) needs its certificate (DLM_CERT)")
        elif ca or cert or "cert" in inherited or "https" in schemes:
            files = [path for path in (ca, cert, key) if path]
            self.tls = Reloading(files, functools.partial(_load_tls, ca, cert, key)).get

        self.token: Callable[[], str] | None = None
        if token is not None:
            self.token = functools.partial(_same, _checked_token(token, "token"))
        elif path := chosen.get("token-file"):
            if len(str(path)) > _LONG_NAME and _JWT.fullmatch(str(path).strip()):
                raise InvalidArgument("token_file (DLM_TOKEN_FILE) is a JWT, not the name of a file")
            self.token = Reloading([path], functools.partial(_load_token, path)).get

        for address in self.addresses:
            if self.tls and address.scheme == "http":
                raise InvalidArgument(
                    f"http://{address} is not encrypted, but the other settings ask for TLS"
                )
            if self.token and not self.tls and not address.is_local():
                raise InvalidArgument(
                    f"refusing to send the access token to {address} without TLS: set DLM_CA, or use https://"
                )

    def __deepcopy__(self, _: object) -> Settings:
        return self  # it never changes, and an SSLContext cannot be copied
