/** Tells the work on one partition to stop, in two steps. Its hold stays valid, and renewed, through both. */

import { soon } from "./clock.js";
import { LockLostError } from "./errors.js";
import type { Hold } from "./hold.js";
import type { FleetLock } from "./lock.js";
import { LossSignal } from "./signal.js";
import type { PartitionSlot } from "./slots.js";

export function slotOf({ parts }: Hold): PartitionSlot {
  const { slots, namedSlots } = parts[0]!;
  const { name = "", attributes = {} } = namedSlots?.[0] ?? {};
  return { number: slots[0]!, name, attributes };
}

export class Signals {
  readonly lock: FleetLock;
  readonly #signal = new LossSignal(() => this.stopReason());
  #ioSignal?: LossSignal;
  #handover?: LockLostError;
  #aborted = false;

  constructor(private readonly hold: Hold) {
    const ioSignal = (): AbortSignal => {
      this.#ioSignal ??= new LossSignal(() => this.#abortReason());
      this.#notify();
      return this.#ioSignal.signal;
    };
    const held = (): boolean => {
      this.#notify();
      return !this.#abortReason() && !hold.ended;
    };
    this.lock = {
      name: hold.request.name,
      token: hold.token,
      signal: this.#signal.signal,
      get ioSignal() {
        return ioSignal();
      },
      held,
    };
    hold.signal().addEventListener("abort", this.#notify);
  }

  stopReason(): LockLostError | undefined {
    return this.hold.loss() ?? this.#handover;
  }

  #abortReason(): LockLostError | undefined {
    return this.#aborted ? this.stopReason() : this.hold.loss();
  }

  /** It runs the application's listeners, so call it between steps. */
  readonly #notify = (): void => {
    this.#signal.update();
    this.#ioSignal?.update();
  };

  stop(): void {
    const { number } = slotOf(this.hold);
    this.#handover ??= new LockLostError(`partition ${number} of "${this.lock.name}" is being handed over`, "handed_over");
    soon(this.#notify);
  }

  /** Call it after `stop`. */
  abort(): void {
    this.#aborted = true;
    soon(this.#notify);
  }

  /** Resolves when both signals have aborted. Work that has returned may have left streams that are tied to them. */
  end(): Promise<void> {
    this.stop();
    this.abort();
    return new Promise((resolve) => soon(resolve));
  }

  /** Reports whether an error of the work only says that a signal has aborted. Node wraps the reason in an AbortError. */
  explains(error: unknown): boolean {
    const { name, cause } = Object(error) as Partial<Error>;
    const reasons: unknown[] = [this.hold.lost, this.#handover].filter(Boolean);
    return reasons.length > 0 && (reasons.includes(error) || reasons.includes(cause) || name === "AbortError");
  }
}
