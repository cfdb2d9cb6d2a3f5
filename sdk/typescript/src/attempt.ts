/** Sends one copy of a request to one server, with each of its tokens until one is accepted. */

import { Exchange } from "./connection.js";
import type { Choice, Tokens } from "./tokens.js";

interface Refusal {
  reason?: string;
  message?: string;
  limit?: number;
  expired_unused?: boolean;
}

type Response = [status: number, head: string, text: string];

/**
 * If all tokens are refused, it ends with the response to the best.
 *
 * So a request whose new token only waits for its key is repeated, although the old one has expired.
 * But a batch ends with the leader's mark `expired_unused`, if every token that its sessions may remember has got that.
 */
export class Attempt extends Exchange {
  /** The server's message, if it has refused the best token. */
  refusal = "";
  /** Only for a batch. It counts their uses. */
  batchTokens?: Tokens;
  /** The marked tokens, if it has ended with the mark. */
  unused: readonly string[] = [];
  readonly #marked: string[] = [];
  #mark!: Response;
  readonly #refused: string[] = [];
  #response!: Response; // to the best token
  #choice!: Choice;
  #send!: () => void;

  start(choice: Choice, send: () => void): void {
    this.#choice = choice;
    this.#send = send;
    this.token = choice()[0]!;
    this.batchTokens?.countUse(this.token);
    send();
  }

  override end(error?: Error): void {
    const mayBeRefused = this.status === 403 || this.status === 503;
    if (!mayBeRefused || error || this.ended || !this.#tryNext()) super.end(error);
  }

  #tryNext(): boolean {
    const [{ reason, message, limit, expired_unused: marked }, tokens] = [refusalOf(this.text()), this.#choice()];
    const unverified = this.status === 503 && limit === 1;
    const isBest = this.token === tokens[0];
    if (!(reason === "forbidden" || unverified || (reason === "denied" && !isBest))) return false;
    if (isBest || this.#refused.length === 0) [this.#response, this.refusal] = [[this.status, this.head, this.text()], String(message)];
    this.#refused.push(this.token);
    this.batchTokens?.countUse(this.token, -1);
    if (marked === true) {
      this.#marked.push(this.token);
      this.#mark = [this.status, this.head, this.text()];
    }
    const untried = tokens.find((token) => !this.#refused.includes(token));
    if (!untried) {
      this.#chooseResponse();
      return false;
    }
    this.setResponse(0, "", "");
    [this.token, this.connection] = [untried, undefined];
    this.batchTokens?.countUse(this.token);
    this.#send();
    return true;
  }

  #chooseResponse(): void {
    if (this.batchTokens?.maybeRemembered().every((token) => this.#marked.includes(token))) this.unused = this.#marked;
    this.setResponse(...(this.unused.length > 0 ? this.#mark : this.#response));
  }
}

function refusalOf(text: string): Refusal {
  try {
    return (JSON.parse(text) as Refusal | null) ?? {};
  } catch {
    return {};
  }
}
