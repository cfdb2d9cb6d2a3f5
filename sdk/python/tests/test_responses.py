"""The HTTP client under drawn responses, which arrive in drawn pieces. SEED selects other ones."""

import os
import random
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from dlm import _http

SEED = int(os.environ.get("SEED", "1"))
FRAGMENTS = [b"\r\n", b"\r\n\r\n", b"0", b"7", b"f", b"-", b";", b" ", b"\xff", b"HTTP/1.1 200 OK", b"{}"]
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


@dataclass
class Response:
    data: bytes
    status: int
    body: bytes
    delimited: bool  # whether it ends before its connection does
    reusable: bool


def draw_text(rng: random.Random) -> bytes:
    return b"".join(rng.choices(FRAGMENTS, k=rng.randint(1, 6)))


def draw_response(rng: random.Random) -> Response:
    status = rng.choice([200, 200, 200, 204, 304, 423, 503])
    chunks = [draw_text(rng) for _ in range(rng.randrange(4))]
    body = payload = b"".join(chunks)
    framing, closes = rng.choice(["length", "chunks", "close"]), rng.randrange(4) == 0
    headers = [b"X-Content-Length: 3", b"Connection: close" if closes else b"Via: connection: close"]
    if framing == "length":
        headers.append(b"Content-Length:%s%d" % (rng.choice([b"", b" ", b"\t 0"]), len(body)))
    elif framing == "chunks":
        headers.append(b"Transfer-Encoding: chunked")
        size = rng.choice([b"%x", b"0%X", b"%x;a=b", b"%x ;a", b"%x  "])
        payload = b"".join(size % len(chunk) + b"\r\n" + chunk + b"\r\n" for chunk in chunks)
        payload += rng.choice([b"0\r\n\r\n", b"0\r\nTrailer: 1\r\n\r\n"])
    if status in (204, 304):
        body, payload, framing = b"", b"", "none"
    rng.shuffle(headers)
    head = b"\r\n".join(rng.choice([header, header.upper()]) for header in headers)
    interim = rng.choice([b"", b"", b"HTTP/1.1 100 Continue\r\n\r\n"])
    data = interim + b"HTTP/1.1 %d Text\r\n%s\r\n\r\n" % (status, head) + payload
    delimited = framing != "close"
    return Response(data, status, body, delimited, delimited and not closes)


def split(rng: random.Random, data: bytes) -> list[bytes]:
    most, pieces = rng.choice([1, 8, 64, 50_000]), []
    while data:
        size = rng.randint(1, most)
        pieces.append(data[:size])
        data = data[size:]
    return pieces


class Peer:
    """Plays the transport and the pool of one connection."""

    def __init__(self) -> None:
        stand_in: Any = self
        self.connection = _http.Connection()
        self.connection.connection_made(stand_in)
        self.idle = False

    def write(self, request: bytes) -> None:
        self.idle = False

    def abort(self) -> None:
        self.idle = False

    def put(self, connection: _http.Connection) -> None:
        self.idle = True

    def respond(self, pieces: list[bytes], hang_up: bool = True) -> tuple[int, bytes] | None:
        """Returns the status and the body that the client has read, or None for an error."""
        ended: list[_http.Exchange] = []
        stand_in: Any = self
        self.connection.send(b"", _http.Exchange(ended.append), stand_in)
        for piece in pieces:
            if not self.connection.closed:
                self.connection.get_buffer(-1)[: len(piece)] = piece
                self.connection.buffer_updated(len(piece))
        if hang_up:
            self.connection.eof_received()
            self.connection.connection_lost(None)
        assert len(ended) == 1, f"the exchange has ended {len(ended)} times: {pieces!r:.1000}"
        return None if ended[0].error else (ended[0].status, bytes(ended[0].content))


def cases() -> Iterator[tuple[random.Random, Response]]:
    rng = random.Random(SEED)
    for _ in range(1000):
        yield rng, draw_response(rng)


class ResponseTest(unittest.TestCase):
    def test_valid_responses_are_read_in_any_pieces(self) -> None:
        peer = Peer()
        for rng, sent in cases():
            pieces = split(rng, sent.data)
            got = peer.respond(pieces, hang_up=not sent.delimited)
            self.assertEqual((got, peer.idle), ((sent.status, sent.body), sent.reusable), pieces)
            if not peer.idle:
                peer = Peer()

    def test_truncated_response_fails(self) -> None:
        for rng, sent in cases():
            if sent.delimited:
                pieces = split(rng, sent.data[: rng.randrange(len(sent.data))])
                self.assertIsNone(Peer().respond(pieces), pieces)

    def test_surplus_bytes_reach_no_later_request(self) -> None:
        for rng, sent in cases():
            if sent.reusable:
                peer, pieces = Peer(), split(rng, sent.data + draw_text(rng))
                self.assertEqual(peer.respond(pieces, hang_up=False), (sent.status, sent.body), pieces)
                self.assertTrue(peer.connection.closed, pieces)

    def test_corrupt_response_ends_alike_in_any_pieces(self) -> None:
        for rng, sent in cases():
            at = rng.randrange(len(sent.data))
            data = sent.data[:at] + rng.choice(FRAGMENTS) + sent.data[at + rng.randrange(4) :]
            pieces = split(rng, data)
            self.assertEqual(Peer().respond(pieces), Peer().respond([data]), pieces)

    def test_malformed_length_fails(self) -> None:
        rng = random.Random(SEED)
        for size in [b"", b"-2", b"-0", b"+2", b"2x", b"0_2", b"0x2", b"2.0", b"\xb2", b"9" * 5000]:
            plain = b"HTTP/1.1 200 OK\r\nContent-Length: %s\r\n\r\n{}" % size
            for data in [plain, CHUNKED + size + b"\r\n{}\r\n0\r\n\r\n"]:
                self.assertIsNone(Peer().respond(split(rng, data)), data)

    def test_repeated_lengths_must_agree(self) -> None:
        rng = random.Random(SEED)
        for first, second, want in [(2, 2, (200, b"{}")), (1, 2, None), (2, 1, None)]:
            data = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nContent-Length: %d\r\n\r\n{}" % (first, second)
            for pieces in [[data], split(rng, data)]:
                self.assertEqual(Peer().respond(pieces), want, pieces)

    def test_chunk_beyond_its_size_fails(self) -> None:
        for rng, sent in cases():
            data = CHUNKED + b"%x\r\n%sab\r\n0\r\n\r\n" % (len(sent.body) + 1, sent.body)
            self.assertIsNone(Peer().respond(split(rng, data)), data)

    def test_endless_response_fails(self) -> None:
        for start in [b"HTTP/1.1 200 OK\r\n", b"HTTP/1.1 200 OK\r\n\r\n", CHUNKED]:
            self.assertIsNone(Peer().respond([start] + [b"1" * 60_000] * 300, hang_up=False), start)

    def test_malformed_json_is_no_object(self) -> None:
        for text in [b"", b"[]", b'{"a":', b"\xff", b"[" * 200_000]:
            self.assertIsNone(_http.json_object(text))
