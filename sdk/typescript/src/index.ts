/** Client for dlm, a distributed lock manager. */

export { Client } from "./client";
export type { ClientOptions, LeadOptions, LockOptions, ObserveOptions, TryOptions } from "./options";
export type { Lock } from "./lock";
export type { Leader } from "./observer";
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
} from "./errors";
