package dlm.client;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * One grant of a lock, which the client renews until it is released. It belongs to no thread, and
 * neither a thread's death nor the JVM's shutdown releases it.
 *
 * <p>A loss is final, and is reported before the cluster can grant the lock again. Stop the work,
 * and then close the hold as usual.
 */
public interface Hold extends AutoCloseable {
  /** Returns the name of the lock, or of the first of several. */
  String name();

  /** Returns that lock's fencing token, which is higher than those of all earlier grants. */
  long token();

  /** Returns each lock's token, in the order of the request. */
  Map<String, Long> tokens();

  /** Returns the slots of a semaphore or pool, in ascending order. Other holds have none. */
  List<Integer> slots();

  /** Describes the {@link #slots} as of the grant. The list is empty if they have no names. */
  List<NamedSlot> namedSlots();

  /**
   * Makes the following release tell the next holder that the named slots need no cleanup. Call it
   * after your own cleanup. The slots stay dirty if the hold is lost, or if another entry into its
   * {@link FencedLock} does not call it.
   *
   * @throws InvalidArgumentException if the hold has no named slots
   * @throws LockLostException if it was lost
   * @throws IllegalStateException if it was released
   */
  void markClean();

  /**
   * Makes the following release disable the named slots, before any waiter gets them. It needs no
   * {@code pools} permission, and throws as {@link #markClean} does.
   *
   * <p>Disable at most one device in a JVM. If the runner itself is broken, every device looks
   * broken to it, and it would disable the whole lab.
   *
   * @param why an explanation for operators, which is cut to 256 bytes
   */
  void markDisabled(String why);

  /** Returns whether the lock is certainly held now. It reads the clock, and sends nothing. */
  boolean isHeld();

  /**
   * Throws unless {@link #isHeld}.
   *
   * @throws LockLostException if the hold was lost
   * @throws IllegalStateException if it was released
   */
  void check();

  /** Returns how long the hold lasts if no further renewal is answered, or zero if it has ended. */
  Duration remaining();

  /** Returns why the hold was lost, if it was. */
  Optional<Loss> loss();

  /**
   * Runs a callback once, on another thread, if the hold is or gets lost before its release. If it
   * throws {@link OutOfMemoryError}, it is run again until it returns or the hold is closed.
   */
  void onLost(Consumer<? super Loss> callback);

  /**
   * Returns a new future that completes when a callback of {@link #onLost} would run. The hold
   * retains each one, so reuse it in a loop.
   */
  CompletableFuture<Loss> whenLost();

  /** Restarts the hold limit that the lock was acquired with. */
  void extend() throws InterruptedException;

  /**
   * Sets the hold limit to this long from now, which may also shorten it. After an interrupt or an
   * {@link UnavailableException} it may still take effect, so the shorter limit applies until a
   * later extension succeeds.
   */
  void extend(Duration limit) throws InterruptedException;

  /** Like {@link #extend(Duration)}, without blocking. */
  CompletableFuture<Void> extendAsync(Duration limit);

  /**
   * Appends to a file on the servers, which accept that only while this exclusive hold is current.
   * A hold's writes take effect once, in order, and before its release. After an interrupt, a loss
   * or an {@link UnavailableException}, the write may or may not take effect, but never after a
   * later write that has succeeded. With several locks, the first one guards the file: see {@link
   * #appendUnder}.
   *
   * @return the offset at which the data begins
   */
  long append(String file, byte[] data) throws InterruptedException;

  /** Like {@link #append}, without blocking. Consecutive appends share requests. */
  CompletableFuture<Long> appendAsync(String file, byte[] data);

  /** Deletes a file that belongs to this lock. It is a write like {@link #append}. */
  void delete(String file) throws InterruptedException;

  /** Like {@link #delete}, without blocking. */
  CompletableFuture<Void> deleteAsync(String file);

  /**
   * Like {@link #append}, to a file that the named lock guards. The writes under all locks of a
   * hold keep the order of the calls.
   *
   * @throws InvalidArgumentException if the lock is not among {@link #tokens}
   */
  long appendUnder(String lock, String file, byte[] data) throws InterruptedException;

  /** Like {@link #appendUnder}, without blocking. */
  CompletableFuture<Long> appendUnderAsync(String lock, String file, byte[] data);

  /** Like {@link #delete}, for a file that the named lock guards: see {@link #appendUnder}. */
  void deleteUnder(String lock, String file) throws InterruptedException;

  /** Like {@link #deleteUnder}, without blocking. */
  CompletableFuture<Void> deleteUnderAsync(String lock, String file);

  /**
   * Releases the lock. It waits up to 5 seconds for the cluster, also if the thread is interrupted,
   * and then repeats the release in the background until it is answered or the client is closed.
   * Further releases do nothing.
   *
   * @throws LockLostException if the hold had been lost, even if only the answer to the release
   *     shows that. It is released all the same.
   */
  @Override
  void close();

  /**
   * Like {@link #close}, with another minimum hold time than that of {@link
   * LockRequest#holdAtLeast}. It counts from the grant, and zero frees the lock at once.
   */
  void release(Duration holdAtLeast);

  /** Like {@link #close}, without blocking. Cancelling the future does not stop the release. */
  CompletableFuture<Void> releaseAsync();

  /** Like {@link #release}, without blocking. */
  CompletableFuture<Void> releaseAsync(Duration holdAtLeast);
}
