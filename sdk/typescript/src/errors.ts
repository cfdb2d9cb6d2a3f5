/** Base class of all dlm errors. */
export class DlmError extends Error {
  /** A stable code, such as "session_expired". */
  readonly reason: string;

  constructor(message: string, reason: string) {
    super(message);
    this.name = NAMES.get(new.target) ?? new.target.name;
    this.reason = reason;
  }
}

/** Another client had the lock for all of `waitMs`. */
export class NotAcquiredError extends DlmError {}

/** The lock expired or was revoked. Another client may have it. */
export class LockLostError extends DlmError {}

/** No server answered in time. */
export class UnavailableError extends DlmError {}

/** The server does not accept the client's credentials, or the client lacks a permission. */
export class AccessDeniedError extends DlmError {}

/** The client and the servers cannot agree on TLS, for example because of an expired certificate. */
export class TlsError extends DlmError {}

/** A setting or an argument is wrong, or conflicts with how others use the lock or file. */
export class InvalidArgumentError extends DlmError {
  constructor(message: string, reason = "invalid") {
    super(message, reason);
  }
}

/** The pool or file does not exist, or the file was deleted or replaced while it was read. */
export class NotFoundError extends InvalidArgumentError {}

/** A limit or quota of the cluster is reached, or its disk is full. */
export class LimitExceededError extends DlmError {}

/** The server lacks features that this library needs. */
export class ServerTooOldError extends DlmError {}

/** The addresses belong to different clusters, whose locks do not exclude each other. */
export class ClusterMismatchError extends DlmError {}

/** A minifier renames classes, but not keys. */
const NAMES = new Map<unknown, string>(
  Object.entries({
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
  }).map(([name, kind]) => [kind, name]),
);

const byStatus: Record<number, typeof DlmError> = {
  403: AccessDeniedError,
  410: LockLostError,
  423: NotAcquiredError,
  501: ServerTooOldError,
  507: LimitExceededError,
};

const EXPIRED_IN_0_12 = /the token of ".*" (may have )?expired|no open session uses it/;
const expiries = new WeakSet<DlmError>();

/** A server's error response, or the failed result of a request in a batch. A server of 0.12 does not send `expired`. */
export interface Failure {
  status: number;
  message?: string;
  reason?: string;
  expired?: boolean;
}

export function errorOf({ status, message = "", reason = "", expired }: Failure): DlmError {
  if (reason === "not_found") return new NotFoundError(message, reason);
  const Kind = byStatus[status] ?? (status >= 400 && status < 500 ? InvalidArgumentError : DlmError);
  const error = new Kind(message, reason);
  if (status === 403 && (expired ?? EXPIRED_IN_0_12.test(message))) expiries.add(error);
  return error;
}

/** Reports whether an error is a denial that a new token would cure. */
export function isExpiry(error: DlmError): boolean {
  return expiries.has(error);
}

export function hasReason(error: unknown, ...reasons: string[]): error is DlmError {
  return error instanceof DlmError && reasons.includes(error.reason);
}

export function closedError(): DlmError {
  return new DlmError("the client is closed", "closed");
}
