package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_NOT_FOUND;

import dlm.client.Dlm;
import dlm.client.InvalidArgumentException;
import dlm.client.NotFoundException;
import dlm.client.internal.MemoryClient;
import dlm.v1.Dlm.Holder;
import dlm.v1.Dlm.LockInfo;
import dlm.v1.Dlm.Waiter;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * A cluster in memory, for tests. Its clients are the real ones, without the network.
 *
 * <p>Leases expire only when the test says so, even at a breakpoint. Waits, hold limits, minimum
 * hold times and lock-delays take real time. There are no permissions, and of the configurable
 * limits only that of one append.
 *
 * <p>Any thread may call the methods. Each sees the acquires and releases that were started before
 * it, and holds show its effect when it returns. Callbacks and futures follow on other threads.
 */
public final class FakeCluster implements AutoCloseable {
  private static final String CLOSED = "the fake cluster is closed";

  /** A call needs a few round trips, but clients that lock in a loop never come to rest. */
  private static final int MAX_SETTLE_ROUNDS = 16;

  private final Set<MemoryClient> clients = ConcurrentHashMap.newKeySet();
  private final Server server;
  private boolean outage;
  private boolean closed;

  /** Creates an empty cluster with the default limit of 1 MiB on one append. */
  public FakeCluster() {
    this(1 << 20);
  }

  /** Creates an empty cluster with another limit on the bytes of one append. */
  public FakeCluster(int appendBytes) {
    if (appendBytes <= 0) {
      throw new InvalidArgumentException("appendBytes must be positive, got " + appendBytes);
    }
    server = new Server(appendBytes);
  }

  /** Returns a new client with the label "fake". */
  public Dlm client() {
    return client("fake");
  }

  /**
   * Returns a new client. All clients of one cluster exclude each other. They ignore the
   * environment, and their {@code close()} does not wait for open holds.
   *
   * @throws IllegalStateException if the cluster is closed
   */
  public synchronized Dlm client(String label) {
    if (closed) {
      throw new IllegalStateException(CLOSED);
    }
    MemoryClient client = new MemoryClient(label, server);
    client.playOutage(outage);
    clients.add(client);
    return client.dlm();
  }

  /**
   * Ends the holds of a lock with the cause {@code SESSION_EXPIRED}, and leaves their clients'
   * other holds alone. The next waiter gets the lock while they may still work: after any
   * lock-delay, but whatever the minimum hold time.
   *
   * @throws InvalidArgumentException if nobody holds the lock
   */
  public void lose(String name) {
    run(() -> server.locks.holdersOf(name).forEach(hold -> server.locks.expire(hold.claim)));
  }

  /**
   * Like {@link #lose}, for the holder of one slot. {@code loseSlot("orders/partitions", 3)} takes
   * one partition from a fleet's worker.
   *
   * @throws InvalidArgumentException if nobody holds that slot
   */
  public void loseSlot(String name, int slot) {
    run(() -> server.locks.expire(server.locks.holdOfSlot(name, slot).claim));
  }

  /**
   * Like {@link #lose}, for every hold of the clients with a label: for example one worker of a
   * fleet. They can lock again.
   *
   * @throws InvalidArgumentException if they hold nothing
   */
  public void loseClient(String label) {
    run(() -> server.locks.holdsOfClients(label).forEach(hold -> server.locks.expire(hold.claim)));
  }

  /** Revokes a lock without an explanation: see {@link #revoke(String, String)}. */
  public void revoke(String name) {
    revoke(name, "");
  }

  /**
   * Revokes a lock as an operator would. The next waiter gets it once the holders release it.
   *
   * @throws InvalidArgumentException if nobody holds the lock
   */
  public void revoke(String name, String why) {
    Objects.requireNonNull(why, "why");
    run(() -> server.locks.holdersOf(name).forEach(hold -> server.locks.revoke(hold, why)));
  }

  /**
   * Fails waiters and observers with {@code UnavailableException}. Until {@link #endOutage},
   * acquires, reads, writes and extensions fail so at once. Holds stay valid unless you {@link
   * #lose} them, and can be released.
   */
  public void beginOutage() {
    playOutage(true);
  }

  /** Ends the outage, if there is one. */
  public void endOutage() {
    playOutage(false);
  }

  private synchronized void playOutage(boolean on) {
    outage = on;
    run(() -> clients.forEach(client -> client.playOutage(on)));
  }

  /**
   * Defines a pool of named slots or replaces its slots, as {@code dlm pools apply --prune} does.
   * Returns the number of rejected waiters. A name keeps its number and its marks, but a slot whose
   * attributes change becomes dirty.
   *
   * @param slots each with its attributes, and its name under the key {@code "name"}
   * @throws InvalidArgumentException if a slot is invalid, or a held one would change. An exclusive
   *     hold prevents only removals
   */
  public int applyInventory(String name, List<Map<String, String>> slots) {
    return call(() -> server.pools.apply(name, slots));
  }

  /**
   * Defines or resizes a pool, and returns the number of waiters that the change has rejected.
   *
   * @throws InvalidArgumentException if the size is not 0 to 1000, a shared hold has no slots, or
   *     the slots have names
   */
  public int setPool(String name, int size) {
    return call(() -> server.pools.resize(name, size));
  }

  /**
   * Takes a slot out of service, and returns the number of rejected waiters. Its holder keeps it.
   *
   * @throws NotFoundException if there is no such pool
   */
  public int disableSlot(String name, int slot) {
    return call(() -> server.pools.disable(name, slot));
  }

  /** Like {@link #disableSlot(String, int)}, by the slot's name. */
  public int disableSlot(String name, String slot) {
    return disableSlot(name, call(() -> server.pools.numberOf(name, slot)));
  }

  /**
   * Puts a slot back into service, a named one as dirty. That rejects no waiter, so it returns 0.
   *
   * @throws NotFoundException if there is no such pool
   */
  public int enableSlot(String name, int slot) {
    run(() -> server.pools.enable(name, slot));
    return 0;
  }

  /** Like {@link #enableSlot(String, int)}, by the slot's name. */
  public int enableSlot(String name, String slot) {
    return enableSlot(name, call(() -> server.pools.numberOf(name, slot)));
  }

  /**
   * Removes a pool.
   *
   * @throws InvalidArgumentException if it has holders or waiters
   */
  public void removePool(String name) {
    run(() -> server.pools.remove(name));
  }

  /** Returns the labels of the clients that have a lock, also if it is revoked or only kept. */
  public List<String> holders(String name) {
    return describe(name).getHoldersList().stream().map(Holder::getLabel).toList();
  }

  /** Returns the labels of the clients that wait for a lock, in order. */
  public List<String> waiters(String name) {
    return describe(name).getWaitersList().stream().map(Waiter::getLabel).toList();
  }

  private LockInfo describe(String name) {
    return call(() -> server.locks.get(name).describe());
  }

  /** Returns a file's content, which is empty if there is no such file. */
  public byte[] read(String file) {
    return call(() -> server.files.content(file).toByteArray());
  }

  /** Closes all clients, and ends their holds and threads without waiting for any release. */
  @Override
  public synchronized void close() {
    closed = true;
    clients.forEach(client -> client.abort(CLOSED));
    clients.clear();
    server.stopTimer();
  }

  private void run(Runnable action) {
    call(() -> {
      action.run();
      return true;
    });
  }

  private <T> T call(Supplier<T> action) {
    settle();
    try {
      return server.call(action);
    } catch (Rejection e) {
      throw e.reason == REASON_NOT_FOUND
          ? new NotFoundException(e.detail)
          : new InvalidArgumentException(e.detail);
    } finally {
      settle();
    }
  }

  /** Lets the clients and the server exchange frames until none is in flight. */
  private void settle() {
    for (int round = 0; round < MAX_SETTLE_ROUNDS; round++) {
      long before = server.framesReceived();
      clients.removeIf(MemoryClient::flush);
      if (server.framesReceived() == before) {
        return;
      }
    }
  }
}
