/** Client for dlm, a distributed lock manager. */

export { Client } from "./client.js";
export type * from "./options.js";
export type { FleetLock, HeldLock, Lock, LockGroup, LockPart, PartitionLock, PoolLock } from "./lock.js";
export type { Leader } from "./observer.js";
export type { PartitionSlot, Slot } from "./slots.js";
export type { Holder, LockState, StoredFile, Waiter } from "./state.js";
export type * from "./status.js";
export {
  AccessDeniedError,
  ClusterMismatchError,
  DlmError,
  InvalidArgumentError,
  LimitExceededError,
  LockLostError,
  NotAcquiredError,
  NotFoundError,
  ServerTooOldError,
  TlsError,
  UnavailableError,
} from "./errors.js";
export * as default from "./index.js";
