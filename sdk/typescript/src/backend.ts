/** What a client does with its holds, whether a cluster or the fake grants them. */

import { now, timerAt } from "./clock.js";
import { GRACE, type Hold } from "./hold.js";
import type { Leader } from "./observer.js";

export abstract class Backend {
  /** Started and not ended. */
  readonly holds = new Set<Hold>();
  closed = false;
  #progress = new Set<() => void>();

  /** Calls `grant` or `fail`, unless the hold ends first. */
  protected abstract acquire(hold: Hold): void;
  /** Undoes `acquire`, and calls `hold.onReleased`. */
  protected abstract release(hold: Hold): void;
  /** Gives a kept hold a hold limit, in case the process ends first. Calls `hold.onReleased`. */
  protected abstract limit(hold: Hold, seconds: number): void;
  protected abstract onLoss(hold: Hold): void;
  abstract append(hold: Hold, file: string, data: Buffer, signal: AbortSignal): Promise<number>;
  abstract observe(name: string, within: number, signal: AbortSignal): AsyncGenerator<Leader | null, void, undefined>;

  /** Gives up whatever no hold needs. */
  protected disconnect(): void {}

  protected releasing(): boolean {
    return false;
  }

  start(hold: Hold): void {
    this.holds.add(hold);
    this.acquire(hold);
  }

  end(hold: Hold): void {
    if (!this.holds.delete(hold)) return;
    hold.ended = true;
    this.#interrupt(hold);
    if (hold.mustBeKept()) this.#keep(hold);
    else this.release(hold);
    this.progressed();
  }

  /** Postpones the release until the minimum hold time is over. */
  #keep(hold: Hold): void {
    hold.kept = true;
    this.setTimer(hold, hold.keepUntil, () => this.#stopKeeping(hold));
    // The release should come first, because the server counts a hold limit as a loss.
    const margin = Math.min(1000, hold.request.atLeastMs / 20);
    this.limit(hold, Math.max(1, Math.ceil(hold.keepUntil + margin - now())) / 1000);
  }

  #stopKeeping(hold: Hold): void {
    hold.kept = false;
    clearTimeout(hold.timer);
    this.release(hold);
  }

  grant(hold: Hold, token: bigint): void {
    clearTimeout(hold.timer);
    if (hold.request.atLeastMs) hold.keepUntil = now() + hold.request.atLeastMs;
    hold.token = token;
    hold.onGrant();
  }

  fail(hold: Hold, error: unknown): void {
    hold.onFailure(error);
    this.end(hold);
  }

  lose(hold: Hold, cause: string, reason: string): void {
    if (hold.kept) return this.#stopKeeping(hold);
    if (hold.ended) return;
    hold.loss();
    hold.markLost(cause, reason);
    this.report(hold);
  }

  /** Acts on a loss. The lock stays taken until its user releases it, or the server ends it. */
  report(hold: Hold): void {
    if (hold.reported) return;
    hold.reported = true;
    this.#interrupt(hold);
    this.onLoss(hold);
  }

  /** Replaces the hold's one timer. It keeps the process running only while the hold has a user. */
  setTimer(hold: Hold, moment: number, action: () => void): void {
    clearTimeout(hold.timer);
    hold.timer = timerAt(moment, () => (moment - now() > 2 ** 30 ? this.setTimer(hold, moment, action) : action()));
    if (hold.ended || hold.deserted()) hold.timer.unref();
  }

  #interrupt(hold: Hold): void {
    clearTimeout(hold.timer);
    hold.interrupt();
    hold.onInactive();
  }

  /** Ends the waits, reports each lock as lost, and gives the callbacks time to end. */
  close(): Promise<void> {
    this.closed = true;
    for (const hold of [...this.holds].filter((hold) => !hold.token)) {
      hold.markLost("the client was closed", "client_closed");
      this.fail(hold, hold.lost);
    }
    for (const hold of [...this.holds]) this.lose(hold, "the client was closed", "client_closed");
    return this.windDown([...this.holds].filter((hold) => hold.scoped), GRACE);
  }

  /** Call it when a hold has ended, or a release has finished. */
  progressed(): void {
    for (const check of this.#progress) check();
  }

  protected async windDown(callbacks: Hold[], patience: number): Promise<void> {
    this.disconnect();
    await new Promise<void>((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        this.#progress.delete(check);
        resolve();
      };
      const check = (): void => {
        while (callbacks.at(-1)?.ended) callbacks.pop();
        if (callbacks.length === 0 && !this.releasing()) finish();
      };
      const timer = setTimeout(finish, patience);
      this.#progress.add(check);
      check();
    });
    this.disconnect();
  }
}
