package dlm.client;

import dlm.client.internal.ClientBuilder;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLContext;

/**
 * A client of one cluster. Create one for the application, and share it. It connects at its first
 * call, and stays connected until it is closed.
 *
 * <pre>{@code
 * try (Dlm dlm = Dlm.fromEnvironment();
 *     Hold hold = dlm.lock("reports").waitAtMost(Duration.ofSeconds(5)).acquire()) {
 *   hold.onLost(loss -> job.cancel());
 *   store.write(data, hold.token());
 * }
 * }</pre>
 */
public interface Dlm extends AutoCloseable {
  /** Creates a client that has only the settings of the environment: see {@link Builder}. */
  static Dlm fromEnvironment() {
    return builder().build();
  }

  /** Returns a builder, whose settings win over those of the environment. */
  static Builder builder() {
    return new ClientBuilder();
  }

  /** Describes an exclusive lock. Nothing is sent until it is acquired. */
  LockRequest lock(String name);

  /** Describes up to 256 locks that are granted together or not at all, and lost together. */
  LockRequest lockAll(List<String> names);

  /** Describes a counting semaphore. All of its users must name the same number of permits. */
  LockRequest semaphore(String name, int permits);

  /** Describes a pool: a semaphore whose size an operator sets with {@code dlm pools}. */
  LockRequest pool(String name);

  /**
   * Describes a candidacy: a lock with {@link LockRequest#value} and {@link LockRequest#stopEarly}.
   */
  LockRequest lead(String name, String value);

  /** Follows an election, and tolerates 15 seconds without contact to the cluster. */
  LeaderObserver observe(String name);

  /** Follows an election, and tolerates the given time without contact to the cluster. */
  LeaderObserver observe(String name, Duration within);

  /**
   * Spreads the partitions 0 to n - 1 over all callers with the same name, in any process and
   * language. The work runs in a new daemon thread for each partition that this call has. The
   * callers' counts differ by at most one, and callers beyond n stand by. Two calls on one client
   * are two workers.
   *
   * <pre>{@code
   * dlm.divide("orders", 64, partition -> {
   *   while (!partition.shouldStop()) {
   *     consumeBatch(partition.number(), partition.token());
   *   }
   * });
   * }</pre>
   *
   * <p>A partition moves only after its work has returned or its lease has expired, and then gets a
   * higher token. Fence the work's writes with it, because a paused process can outlive its lease.
   * A join or a leave is balanced within about a second, plus the time that work needs to stop, and
   * moves only what balance requires. A caller that dies keeps its share until its lease expires.
   *
   * <p>{@link Partition#shouldStop} turns true when the partition has to move, and when this call
   * is about to end. The thread is interrupted only after a grace of 5 seconds. A loss does both at
   * once: a revocation, a closed client, or an expiry that is as near as with {@link
   * LockRequest#stopEarly}. One call never runs the same partition twice at once.
   *
   * <p>Work that returns before it is told to stop starts again after a second, under the same
   * hold. What it throws is logged, and the pause then doubles up to a quarter of the TTL. A caller
   * leaves its share to healthy ones while its lost work does not return. It does so for four TTLs
   * if its work has kept failing on all of several partitions, while another caller's has not.
   *
   * <p>The call outlasts outages, losses and an expired access token. It ends only with an
   * exception, and only after all its work has returned. To leave the fleet, interrupt the calling
   * thread, or {@linkplain #close close} the client, which waits only 5 seconds.
   *
   * <p>The locks are the semaphores {@code NAME/members} and {@code NAME/partitions}. To change n,
   * stop all callers first.
   *
   * @throws InterruptedException if the thread was interrupted
   * @throws LockLostException if the client was closed
   * @throws InvalidArgumentException if the name or n is invalid, or the others have another n
   * @throws DlmException after another error that repeating cannot cure: an {@link
   *     AccessDeniedException}, {@link TlsException}, {@link ClusterMismatchException} or {@link
   *     ServerTooOldException}
   */
  void divide(String name, int n, Partition.Work work) throws InterruptedException;

  /** Like {@link #divide(String, int, Partition.Work)}, with a {@link LockRequest#ttl}. */
  void divide(String name, int n, Duration ttl, Partition.Work work) throws InterruptedException;

  /** Like {@link #divide(String, int, Partition.Work)}, with another TTL or grace. */
  default void divide(String name, int n, WorkerOptions options, Partition.Work work)
      throws InterruptedException {
    throw notImplemented("divide with options");
  }

  /**
   * Like {@link #divide(String, int, Partition.Work)}, for the slots in service of the pool {@code
   * NAME/partitions}. {@link Partition#slot} has the name and the attributes. The pool can change
   * while the fleet runs: work on a slot that goes out of service stops as for a move. Do not
   * resize a pool whose keys are hashed modulo its size.
   *
   * @throws NotFoundException if there is no such pool
   */
  default void dividePool(String name, Partition.Work work) throws InterruptedException {
    dividePool(name, WorkerOptions.DEFAULTS, work);
  }

  /** Like {@link #dividePool(String, Partition.Work)}, with another TTL or grace. */
  default void dividePool(String name, WorkerOptions options, Partition.Work work)
      throws InterruptedException {
    throw notImplemented("dividePool");
  }

  /**
   * Describes this client's oldest running call of {@link #divide} or {@link #dividePool} with that
   * name. It sends nothing. Without such a call, the state is {@code STOPPED}.
   */
  default WorkerStatus workerStatus(String name) {
    throw notImplemented("workerStatus");
  }

  private UnsupportedOperationException notImplemented(String method) {
    return new UnsupportedOperationException(getClass().getName() + " must override " + method);
  }

  /** Asks the cluster who holds and awaits a lock. */
  LockState lookup(String name) throws InterruptedException;

  /** Like {@link #lookup}, without blocking. */
  CompletableFuture<LockState> lookupAsync(String name);

  /** Asks the cluster whether a token belongs to a current hold of a lock. */
  boolean check(String name, long token) throws InterruptedException;

  /** Like {@link #check}, without blocking. */
  CompletableFuture<Boolean> checkAsync(String name, long token);

  /** Lists the files whose names have a prefix, in order of name. */
  List<StoredFile> files(String prefix) throws InterruptedException;

  /** Like {@link #files}, without blocking. */
  CompletableFuture<List<StoredFile>> filesAsync(String prefix);

  /**
   * Opens a file, up to its present length. The stream continues after a failover. Its {@code
   * IOException}s have a {@link DlmException} as their cause, which is a {@link NotFoundException}
   * if the file was deleted or replaced meanwhile.
   *
   * @throws NotFoundException if there is no such file
   */
  InputStream read(String file) throws InterruptedException;

  /**
   * Ends all waits, and signals a loss to every hold. It releases none: each stays taken, and
   * renewed, until its user releases it. The client's threads end after that. Only a hold with
   * {@link LockRequest#keepWhenLost} can still be extended.
   *
   * <p>This method waits up to 5 seconds for those releases, also if the thread is interrupted.
   */
  @Override
  void close();

  /**
   * The settings of a client. A replaced file is noticed within half a second. If its credentials
   * are refused, the client goes on with the earlier ones.
   */
  interface Builder {
    /**
     * Sets the members' addresses, each {@code HOST:PORT} or a list with commas. {@code https://}
     * enables TLS with the JVM's CAs. Default: {@code DLM_SERVER}, or 127.0.0.1:50051.
     */
    Builder servers(String... addresses);

    /** Enables TLS with the CA certificates of a PEM file. Default: {@code DLM_CA}. */
    Builder ca(Path file);

    /**
     * Sets the PEM file of the client's certificate, which may contain the key. Default: {@code
     * DLM_CERT}.
     */
    Builder cert(Path file);

    /** Sets the PEM file of an unencrypted PKCS#1, SEC1 or PKCS#8 key. Default: {@code DLM_KEY}. */
    Builder key(Path file);

    /** Enables TLS with this context instead of PEM files. Host names are always verified. */
    Builder sslContext(SSLContext context);

    /** Sets an access token or a JWT. It is sent only over TLS or to this machine. */
    Builder token(String token);

    /**
     * Sets a file with such a token. Default: {@code DLM_TOKEN_FILE}. If {@code dlm lock} has set
     * that, the token goes only to its addresses, or to servers that its CA verifies.
     */
    Builder tokenFile(Path file);

    /** Identifies the client in {@code dlm locks}. Default: program, host and process ID. */
    Builder label(String label);

    /**
     * Sets how long a call is retried while no server answers. Default: 30 seconds. A try, or an
     * acquire whose wait has passed, is retried for at most 5 seconds.
     */
    Builder retryFor(Duration time);

    /** Replaces the process's environment as the source of the {@code DLM_} variables. */
    Builder environment(Map<String, String> variables);

    /**
     * Creates the client, without connecting.
     *
     * @throws InvalidArgumentException if an address or a file is unusable
     */
    Dlm build();
  }
}
