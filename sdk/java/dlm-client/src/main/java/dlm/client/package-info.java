/**
 * The client for dlm, a distributed lock manager. Start at {@link dlm.client.Dlm}.
 *
 * <p>Everything but builders and streams is safe for concurrent use. Futures complete, and
 * callbacks run, on threads of the client that do nothing else, so they may block. All threads are
 * daemons, and the library installs no shutdown hook. Its {@link java.lang.System.Logger} is named
 * {@code dlm}. Its types are interfaces and records, so tests can mock them.
 *
 * <h2>Waiters</h2>
 *
 * <p>Concurrent acquires are served in the order in which they reach the leader, which a retry can
 * change. A session takes 755 waiters with the default {@code window}. The client opens up to 64
 * sessions for a TTL, and further waiters wait in the process. A try does not wait behind them. A
 * client that only waits notices a frozen leader within a third of the TTL.
 *
 * <h2>Pauses</h2>
 *
 * <p>A suspend, or a forward step of the wall clock, counts against the lease. The next renewal
 * corrects a pause that the clocks have missed, as in a suspended virtual machine.
 *
 * <h2>A full heap</h2>
 *
 * <p>While the heap is full, a loss can be signaled late, so check {@link dlm.client.Hold#isHeld}
 * between steps. An {@link java.lang.Error} in the renewal thread resets the client. Once there is
 * memory again, every hold signals a loss ({@code SESSION_ENDED}), open calls fail with an {@link
 * dlm.client.UnavailableException} that names the error, and new calls work. As after a crash, the
 * old locks stay taken until their TTL has passed, even if you close them.
 *
 * <p>If your own thread runs out of memory in a blocking acquire, {@code callLocked}, a hold's
 * {@code close}, {@code lock} or {@code unlock}, it gets the error, and the client releases that
 * hold in the background. If another call that releases, or {@code callLockedAsync}, or a future's
 * {@code cancel} throws the error, the lock can stay held until the process ends.
 */
@NullMarked
package dlm.client;

import org.jspecify.annotations.NullMarked;
