/** Addresses and credentials. Mistakes are reported here, before any request. */

import { readFileSync, statSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";
import { InvalidArgumentError } from "./errors.js";
import type { ClientOptions } from "./options.js";

export const WITHHELD =
  "the inherited access token was withheld, because the client uses neither the inherited addresses " +
  "nor the inherited CA; to send it, name its file with tokenFile";

const DEFAULT_SERVER = "127.0.0.1:50051";
const FILE_LIMIT = 1 << 20;
const JWT_LIMIT = 8 << 10;
const JWT = /^e[wy][\w-]*\.[\w-]*\.[\w-]*$/;
const LONG_NAME = 100; // a file's name can look like a JWT, but every signed JWT is longer than this
/** Each option with its name in the dlm command, and its variable. */
const CREDENTIALS = [
  ["ca", "ca", "DLM_CA"],
  ["cert", "cert", "DLM_CERT"],
  ["key", "key", "DLM_KEY"],
  ["tokenFile", "token-file", "DLM_TOKEN_FILE"],
] as const;

type Credentials = Pick<ClientOptions, "ca" | "cert" | "key" | "tokenFile">;

export interface Address {
  host: string;
  port: number;
  scheme: string; // "http", "https" or ""
  text: string;
}

export interface Settings {
  addresses: Address[];
  tls?: () => SecureContext;
  token?: () => string;
  /** Whether the job has a token that these servers must not get. */
  withholdsToken: boolean;
}

function parseAddress(text: string): Address {
  const match = /^(?:(https?):\/\/)?(\[[\da-f:.]+\]|[^\s:/@?#[\]]+)(?::(\d+))?\/?$/.exec(text.toLowerCase());
  const [, scheme = "", host, digits] = match ?? [];
  const port = digits ? Number(digits) : { http: 80, https: 443 }[scheme];
  if (!host || !port || port > 65535) {
    throw new InvalidArgumentError(`invalid server address "${text}": expected HOST:PORT or https://HOST:PORT`);
  }
  return { host: host.replace(/^\[|\]$/g, ""), port, scheme, text: `${host}:${port}` };
}

function readingFile<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new InvalidArgumentError(`cannot read ${path}: ${(error as Error).message}`);
  }
}

function versionOf(path: string): string {
  const info = readingFile(path, () => statSync(path));
  if (info.size > FILE_LIMIT) {
    throw new InvalidArgumentError(`${path} is larger than 1 MiB, too large for a certificate or a token`);
  }
  if (info.isCharacterDevice()) throw new InvalidArgumentError(`${path} is a device, not a file`);
  return `${info.ino} ${info.size} ${info.mtimeMs}`;
}

function readText(path: string): string {
  const data = readingFile(path, () => readFileSync(path));
  return new TextDecoder(data[0] === 0xff && data[1] === 0xfe ? "utf-16le" : "utf-8").decode(data);
}

/** Loads a value again when its files change. A failed reload keeps the previous value. */
function reloading<T>(paths: string[], load: (previous?: T) => T): () => T {
  let version = paths.map(versionOf).join();
  let value = load();
  return () => {
    try {
      const current = paths.map(versionOf).join();
      if (current !== version) [value, version] = [load(value), current];
    } catch {
      // the file is being replaced; the next request tries again
    }
    return value;
  };
}

function checkedToken(text: string, source: string): string {
  const token = text.trim(); // never quoted: it may be another secret
  if (!JWT.test(token) && !/^dlm_[!-~]{1,4092}$/.test(token)) {
    throw new InvalidArgumentError(`${source}: malformed access token: expected one word that starts with dlm_, or a JWT`);
  }
  if (token.length > JWT_LIMIT) throw new InvalidArgumentError(`${source}: the JWT has ${token.length} bytes; the limit is ${JWT_LIMIT}`);
  return token;
}

interface LoadedTls {
  context: SecureContext;
  content: string;
}

/** Files are often written again unchanged. The context then stays the same, and so do its connections. */
function loadTls(previous?: LoadedTls, ca?: string, cert?: string, key = cert): LoadedTls {
  const pem = { ca: ca && readText(ca), cert: cert && readText(cert), key: key && readText(key) };
  const content = JSON.stringify(pem);
  if (content === previous?.content) return previous;
  for (const [path, text] of [
    [ca, pem.ca],
    [cert, pem.cert],
  ]) {
    if (path && !text?.includes("-----BEGIN CERTIFICATE-----")) {
      throw new InvalidArgumentError(`${path} holds no certificate in PEM format`);
    }
  }
  try {
    if (pem.key === "") throw new Error("the key file is empty");
    return { context: createSecureContext(pem), content };
  } catch (error) {
    throw new InvalidArgumentError(`cannot use the certificate ${cert} with the key ${key}: ${(error as Error).message}`);
  }
}

const env = (name: string): string | undefined => process.env[name] || undefined;

/** Returns the settings of the dlm command that runs this job. "own" marks its user's variables. */
const wrapperSettings = (): URLSearchParams => new URLSearchParams(env("DLM_INHERITED_CLUSTER") ?? "");

/** Reports whether the dlm command has passed a variable on to this job. */
function isInherited(setting: string, value: string): boolean {
  const listed = wrapperSettings();
  if (listed.size > 0) return listed.get(setting) === value;
  return env("DLM_LOCK") !== undefined; // a container may get the variables without the list
}

/** Returns the files that the program or its user has chosen, and those that its job has inherited. */
function credentialsOf(options: ClientOptions): { own: Credentials; inherited: Credentials } {
  const [own, inherited]: [Credentials, Credentials] = [{}, {}];
  for (const [option, setting, variable] of CREDENTIALS) {
    const value = env(variable);
    if (options[option]) own[option] = options[option];
    else if (value) (isInherited(setting, value) ? inherited : own)[option] = value;
  }
  return { own, inherited };
}

function containsKey(path: string): boolean {
  versionOf(path); // refuses a file that is too large to read
  return readText(path).includes("PRIVATE KEY-----");
}

/** An inherited credential of the other kind could change the client's identity, or be unreadable. */
function withoutOverruled(inherited: Credentials, own: Credentials, hasToken: boolean): Credentials {
  const { ca, key } = inherited;
  if (own.cert) return key && !containsKey(own.cert) ? { ca, key } : { ca };
  const wantsCert = own.key || wrapperSettings().getAll("own").includes("cert"); // a proxy may need it beside a token
  if (!wantsCert && (hasToken || own.tokenFile)) return { ca };
  return inherited;
}

/** Returns the addresses that the dlm command has used, and the others of its named cluster. */
function inheritedAddresses(): string[] {
  const lists = ["address", "server"].flatMap((field) => wrapperSettings().getAll(field));
  return (lists.join() || (env("DLM_SERVER") ?? DEFAULT_SERVER)).split(",").flatMap((text) => {
    try {
      return parseAddress(text.trim()).text;
    } catch {
      return [];
    }
  });
}

function isInheritedCa(ca: string): boolean {
  const listed = wrapperSettings();
  const inherited = listed.size > 0 ? listed.get("ca") : env("DLM_CA");
  if (!inherited) return false;
  if (ca === inherited) return true;
  try {
    const [one, other] = [statSync(ca), statSync(inherited)]; // a pipe can be read only once
    return one.isFile() && other.isFile() && one.size === other.size && readFileSync(ca).equals(readFileSync(inherited));
  } catch {
    return false;
  }
}

/** Any other server could use the token on the job's cluster. `ca` is the file that verifies them. */
function maySendInheritedToken(addresses: Address[], ca?: string): boolean {
  if (wrapperSettings().has("own", "token-file")) return true; // the user's variable works as it does outside the job
  const inherited = inheritedAddresses();
  return addresses.every(({ text }) => inherited.includes(text)) || (ca !== undefined && isInheritedCa(ca));
}

export function settingsOf(options: ClientOptions): Settings {
  const servers = options.servers ?? env("DLM_SERVER") ?? DEFAULT_SERVER;
  const texts = (typeof servers === "string" ? servers.split(",") : servers).map((text) => text.trim());
  const settings: Settings = { addresses: [...new Set(texts)].filter(Boolean).map(parseAddress), withholdsToken: false };
  if (settings.addresses.length === 0) throw new InvalidArgumentError("the list of servers is empty");

  const { own, inherited: passedOn } = credentialsOf(options);
  const forAnotherCluster = (passedOn.ca ?? passedOn.cert) && settings.addresses.every(({ scheme }) => scheme === "http");
  const inherited = forAnotherCluster ? {} : passedOn;
  const { ca, cert, key, tokenFile } = { ...withoutOverruled(inherited, own, options.token !== undefined), ...own };
  if (passedOn.tokenFile && options.token === undefined && !own.cert) {
    settings.withholdsToken = !tokenFile || !maySendInheritedToken(settings.addresses, ca);
  }
  if (key && !cert) throw new InvalidArgumentError("a key (DLM_KEY) needs its certificate (DLM_CERT)");
  if (ca || cert || inherited.cert || settings.addresses.some((address) => address.scheme === "https")) {
    const files = [ca, cert, key].filter((path) => path !== undefined);
    const loaded = reloading<LoadedTls>(files, (previous) => loadTls(previous, ca, cert, key));
    settings.tls = () => loaded().context;
  }

  if (options.token !== undefined) {
    const token = checkedToken(options.token, "token");
    settings.token = () => token;
  } else if (tokenFile && !settings.withholdsToken) {
    if (tokenFile.length > LONG_NAME && JWT.test(tokenFile.trim())) {
      throw new InvalidArgumentError("tokenFile (DLM_TOKEN_FILE) is a JWT, not the name of a file");
    }
    settings.token = reloading([tokenFile], () => checkedToken(readText(tokenFile), tokenFile));
  }

  for (const { host, scheme, text } of settings.addresses) {
    if (settings.tls && scheme === "http") {
      throw new InvalidArgumentError(`http://${text} is not encrypted, but the other settings ask for TLS`);
    }
    if (settings.token && !settings.tls && !/^(localhost|::1|127(\.\d+){3})$/.test(host)) {
      throw new InvalidArgumentError(`refusing to send the access token to ${text} without TLS: set DLM_CA, or use https://`);
    }
  }
  return settings;
}
