/** Settings of a client. Addresses and files default to the environment variables of the dlm command. */
export interface ClientOptions {
  /** HOST:PORT addresses, as a list or separated by commas. Default: DLM_SERVER. */
  servers?: string | readonly string[];
  /** File with the CA certificate of the servers; enables TLS. Default: DLM_CA. */
  ca?: string;
  /** File with the client's certificate. Default: DLM_CERT. */
  cert?: string;
  /** File with the key of that certificate. Default: DLM_KEY. */
  key?: string;
  /** An access token or a JWT. */
  token?: string;
  /** File with an access token or a JWT. Default: DLM_TOKEN_FILE. */
  tokenFile?: string;
  /** Identifies this client to operators. Default: program, host and process ID. */
  label?: string;
  /** How long a request is retried before it fails with UnavailableError, or Infinity. Default: 30,000. */
  retryForMs?: number;
}

export interface LeadOptions {
  /** How long the lock outlives this process. Default: the cluster's, normally 30,000. */
  ttlMs?: number;
  /** How long to wait for the lock before failing with NotAcquiredError. Default: no limit. */
  waitMs?: number;
  /** Cancels the wait. It has no effect once the lock is granted. */
  signal?: AbortSignal;
  /** Text that lookups and observers see. */
  value?: string;
}

export interface LockOptions extends LeadOptions {
  /** Default: "exclusive", or "shared" with `permits` or `pool`. */
  mode?: "exclusive" | "shared";
  /** Makes the lock a semaphore with this many permits. All users must agree on the number. */
  permits?: number;
  /**
   * Takes slots of the pool with this name, whose size `dlm pools set` has stored. Fails with NotFoundError
   * if it is not defined. Waits while no slot is in service. Otherwise it fails with InvalidArgumentError
   * and the reason "other_permits" as soon as fewer than `weight` are.
   */
  pool?: boolean;
  /**
   * Takes only named slots that meet all terms, as in "os=android,name!=pixel-a,version>=13". The operators
   * `>=` and `<` compare numbers separated by dots, and match no other value. It implies `pool`. Fails
   * with the reason "other_permits" if too few slots match, and waits while they are disabled. It gets any
   * of the free matches. An empty selector is invalid, and so is `undefined` without `pool`.
   */
  select?: string;
  /** How many permits or slots to take. Default: 1. */
  weight?: number;
  /** Lose the lock after this long, even though the process is alive. It counts as lost after 90% of it. */
  holdLimitMs?: number;
  /** How long nobody gets the lock after this hold is lost. */
  lockDelayMs?: number;
  /** Keep the lock taken for this long after the grant, even if it is released sooner, or this process exits or crashes. */
  atLeastMs?: number;
  /**
   * Do not wait for the release, which then shares a request with an acquire that follows at once.
   * Another client's try may still find the lock taken just afterwards. A plain `using` then works.
   *
   * `close` and a normal exit wait up to 5 s for the release. After a crash, `process.exit` or an uncaught
   * exception, the lock may last until its TTL. The caller is not told of a revocation that only the response
   * shows. Code that blocks the event loop right after the release delays it.
   */
  releaseInBackground?: boolean;
  ifAvailable?: false;
}

export interface TryOptions extends Omit<LockOptions, "ifAvailable"> {
  /** Do not wait. If others have the lock, the result is null instead of a lock. */
  ifAvailable: boolean;
}

export interface WorkerOptions {
  /** How long the partitions outlive this process. Default: the cluster's, normally 30,000. */
  ttlMs?: number;
  /** How long work may take to finish its step in a planned stop, before `lock.ioSignal` aborts. It may be 0. Default: 5,000. */
  graceMs?: number;
  /** Makes the worker leave the fleet. */
  signal?: AbortSignal;
}

export interface DivideOptions extends WorkerOptions {
  /** How many partitions there are. All workers must agree, so stop the fleet to change the number. */
  partitions: number;
}

export interface ObserveOptions {
  /** Fail with UnavailableError if the state could not be confirmed for this long; the leader is then unknown. Default: 15,000. */
  withinMs?: number;
  /** Ends the observation with the signal's reason. */
  signal?: AbortSignal;
}

export interface QueryOptions {
  /** Ends the call with the signal's reason. */
  signal?: AbortSignal;
}

export interface ReadOptions extends QueryOptions {
  /** How many bytes to skip. Default: 0. */
  offset?: number;
}
