// Sends one small request after the other over a kept connection, with the library's HTTP client or
// with node:http. See compare.py for the protocol.

const http = require("node:http");
const { createInterface } = require("node:readline");

const [library, kind, port] = process.argv.slice(2);
const PATH = "/v1/locks/a";

function ownRequest() {
  const { Exchange } = require(`${library}/dist/connection.js`);
  const { Server } = require(`${library}/dist/server.js`);
  const server = new Server({ host: "127.0.0.1", port: Number(port) }, {});
  return (done) => {
    const exchange = new Exchange({ ring: () => done(exchange.status, exchange.text()) });
    server.send(PATH, undefined, exchange);
  };
}

function nodeRequest() {
  const agent = new http.Agent({ keepAlive: true });
  const options = { host: "127.0.0.1", port, path: PATH, agent, headers: { "User-Agent": "dlm-node" } };
  return (done) =>
    http.get(options, (response) => {
      const pieces = [];
      response.on("data", (piece) => pieces.push(piece));
      response.on("end", () => done(response.statusCode, Buffer.concat(pieces).toString()));
    });
}

const send = { own: ownRequest, "node:http": nodeRequest }[kind]();
const request = () =>
  new Promise((resolve, reject) => send((status, text) => (status === 200 ? resolve() : reject(new Error(`${status}: ${text}`)))));

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const [least, seconds] = line.split(" ").map(Number);
    const end = performance.now() + 1000 * seconds;
    let made = 0;
    for (; made < least || performance.now() < end; made++) await request();
    console.log(made);
  });
