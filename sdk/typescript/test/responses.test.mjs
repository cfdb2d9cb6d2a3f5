// The HTTP client under drawn responses, which arrive in drawn pieces. SEED selects other ones.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { Connection, Exchange } from "../dist/connection.js";

const SEED = process.env.SEED ?? "1";
const FRAGMENTS = ["\r\n", "\r\n\r\n", "0", "7", "f", "-", ";", " ", "é", "HTTP/1.1 200 OK", "{}"];
const CHUNKED = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
const hexSize = (text) => Buffer.byteLength(text).toString(16);

class Draw {
  #state = createHash("sha256").update(SEED).digest().readUInt32LE();

  /** A linear congruential generator, because Math.random takes no seed. */
  below(n) {
    this.#state = (Math.imul(this.#state, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * n);
  }

  oneOf(...choices) {
    return choices[this.below(choices.length)];
  }

  text() {
    return Array.from({ length: 1 + this.below(6) }, () => this.oneOf(...FRAGMENTS)).join("");
  }

  pieces(text) {
    const most = this.oneOf(1, 8, 64, 50_000);
    const pieces = [];
    for (let rest = Buffer.from(text); rest.length > 0; rest = rest.subarray(pieces.at(-1).length)) {
      pieces.push(rest.subarray(0, 1 + this.below(most)));
    }
    return pieces;
  }

  chunk(text) {
    const size = this.oneOf(hexSize(text), "0" + hexSize(text).toUpperCase());
    return `${size}${this.oneOf("", ";a=b", " ;a", "  ")}\r\n${text}\r\n`;
  }

  /** A response is `delimited` if it ends before its connection does. */
  response() {
    const status = this.oneOf(200, 200, 200, 204, 304, 423, 503);
    const chunks = Array.from({ length: this.below(4) }, () => this.text());
    const closes = this.below(4) === 0;
    const headers = ["X-Content-Length: 3", closes ? "Connection: close" : "Via: connection: close"];
    let framing = this.oneOf("length", "chunks", "close");
    let body = chunks.join("");
    let payload = body;
    if (framing === "length") {
      headers.splice(this.below(3), 0, `Content-Length:${this.oneOf("", " ", "\t 0")}${Buffer.byteLength(body)}`);
    } else if (framing === "chunks") {
      headers.splice(this.below(3), 0, "Transfer-Encoding: chunked");
      payload = chunks.map((text) => this.chunk(text)).join("") + this.oneOf("0\r\n\r\n", "0\r\nTrailer: 1\r\n\r\n");
    }
    if (status === 204 || status === 304) [body, payload, framing] = ["", "", "none"];
    const head = headers.map((header) => this.oneOf(header, header.toUpperCase())).join("\r\n");
    const interim = this.oneOf("", "", "HTTP/1.1 100 Continue\r\n\r\n");
    const data = `${interim}HTTP/1.1 ${status} Text\r\n${head}\r\n\r\n${payload}`;
    const delimited = framing !== "close";
    return { data, read: { status, body }, delimited, reusable: delimited && !closes };
  }
}

/** Plays the socket of one connection. */
class Peer extends EventEmitter {
  unref = () => this;
  setNoDelay = () => this;
  write = () => {};
  destroy = () => (this.destroyed = true);
  connection = new Connection(this, 600_000);

  /** Returns the status and the body that the client has read, or "error". */
  respond(pieces, { hangUp = true } = {}) {
    let ends = 0;
    const exchange = new Exchange({ ring: () => ends++ });
    this.connection.send("", exchange);
    for (const piece of pieces) if (!this.destroyed) this.emit("data", piece);
    if (hangUp) {
      this.emit("end");
      this.emit("close");
    }
    assert.equal(ends, 1, "the exchange must end once");
    return exchange.error ? "error" : { status: exchange.status, body: exchange.text() };
  }
}

function forDrawnResponses(check) {
  const draw = new Draw();
  for (let i = 0; i < 1000; i++) {
    const sent = draw.response();
    try {
      check(draw, sent);
    } catch (cause) {
      throw new Error(`SEED=${SEED} fails for ${JSON.stringify(sent.data)}`, { cause });
    }
  }
}

test("valid responses are read in any pieces", () => {
  let peer = new Peer();
  forDrawnResponses((draw, sent) => {
    assert.deepEqual(peer.respond(draw.pieces(sent.data), { hangUp: !sent.delimited }), sent.read);
    assert.equal(peer.connection.isIdle(), sent.reusable);
    if (!peer.connection.isIdle()) peer = new Peer();
  });
});

test("a truncated response fails", () => {
  forDrawnResponses((draw, sent) => {
    if (!sent.delimited) return;
    const start = sent.data.slice(0, draw.below(sent.data.length));
    assert.equal(new Peer().respond(draw.pieces(start)), "error");
  });
});

test("surplus bytes reach no later request", () => {
  forDrawnResponses((draw, sent) => {
    if (!sent.reusable) return;
    const peer = new Peer();
    assert.deepEqual(peer.respond(draw.pieces(sent.data + draw.text()), { hangUp: false }), sent.read);
    assert.ok(peer.destroyed);
  });
});

test("a corrupt response ends alike in any pieces", () => {
  forDrawnResponses((draw, sent) => {
    const at = draw.below(sent.data.length);
    const data = sent.data.slice(0, at) + draw.oneOf(...FRAGMENTS) + sent.data.slice(at + draw.below(4));
    assert.deepEqual(new Peer().respond(draw.pieces(data)), new Peer().respond([Buffer.from(data)]));
  });
});

test("a malformed length fails", () => {
  const draw = new Draw();
  for (const size of ["", "-2", "-0", "+2", "2x", "0_2", "0x2", "2.0", "²", "9".repeat(5000)]) {
    const plain = `HTTP/1.1 200 OK\r\nContent-Length: ${size}\r\n\r\n{}`;
    for (const data of [plain, `${CHUNKED}${size}\r\n{}\r\n0\r\n\r\n`]) {
      assert.equal(new Peer().respond(draw.pieces(data)), "error", data);
    }
  }
});

test("repeated lengths must agree", () => {
  const draw = new Draw();
  const respond = (first, second) => {
    const data = `HTTP/1.1 200 OK\r\nContent-Length: ${first}\r\nContent-Length: ${second}\r\n\r\n{}`;
    return new Peer().respond(draw.pieces(data));
  };
  assert.deepEqual(respond(2, 2), { status: 200, body: "{}" });
  assert.equal(respond(1, 2), "error");
  assert.equal(respond(2, 1), "error");
});

test("a chunk beyond its size fails", () => {
  forDrawnResponses((draw) => {
    const text = draw.text();
    assert.equal(new Peer().respond(draw.pieces(`${CHUNKED}${hexSize(text)}\r\n${text}a\r\n0\r\n\r\n`)), "error");
  });
});

test("an endless response fails", () => {
  const filler = Array(300).fill(Buffer.alloc(60_000, "1"));
  for (const start of ["HTTP/1.1 200 OK\r\n", "HTTP/1.1 200 OK\r\n\r\n", CHUNKED]) {
    assert.equal(new Peer().respond([Buffer.from(start), ...filler], { hangUp: false }), "error", start);
  }
});
