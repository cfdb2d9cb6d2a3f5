/**
 * An abort signal that is right even before a late timer has run.
 *
 * It is the runtime's own signal, so `fetch` and `AbortSignal.any` accept it. Only its prototype differs:
 * each read first looks for a reason to abort, and then returns the runtime's own state.
 */

const owners = new WeakMap<object, LossSignal>();
/** By the runtime's prototype, which a test environment may replace. */
const prototypes = new WeakMap<AbortSignal, object>();

/** It makes no subclass, so that `constructor` is still AbortSignal. */
function derive(native: AbortSignal): object {
  const reads = {
    get aborted(): boolean {
      owners.get(this)?.update();
      return Reflect.get(native, "aborted", this);
    },
    get reason(): unknown {
      owners.get(this)?.update();
      return Reflect.get(native, "reason", this) as unknown;
    },
    throwIfAborted(): void {
      owners.get(this)?.update();
      native.throwIfAborted.call(this);
    },
  };
  return Object.setPrototypeOf(reads, native) as object;
}

export class LossSignal {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  #aborting = false;

  constructor(private readonly loss: () => Error | undefined) {
    const native = Object.getPrototypeOf(this.signal) as AbortSignal;
    owners.set(this.signal, this);
    Object.setPrototypeOf(this.signal, prototypes.getOrInsertComputed(native, derive));
  }

  /** Aborts the signal if there is a loss. That runs its listeners. */
  update(): void {
    const loss = this.#aborting ? undefined : this.loss();
    if (!loss) return;
    this.#aborting = true; // Deno reads `aborted` while it aborts
    this.#controller.abort(loss);
  }
}
