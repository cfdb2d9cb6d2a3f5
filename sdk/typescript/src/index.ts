/** Client for dlm, a distributed lock manager. */

export { Client } from "./client.js";
export type { ClientOptions, LeadOptions, LockOptions, ObserveOptions, TryOptions } from "./options.js";
export type { Lock } from "./lock.js";
export type { Leader } from "./observer.js";
export {
  AccessDeniedError,
  ClusterMismatchError,
  DlmError,
  InvalidArgumentError,
  LimitExceededError,
  LockLostError,
  NotAcquiredError,
  ServerTooOldError,
  TlsError,
  UnavailableError,
} from "./errors.js";
