package dlm.client.internal;

import dlm.client.internal.engine.Grant;
import dlm.client.internal.engine.LockOptions;
import dlm.client.internal.engine.Nanos;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** One acquire of a fleet's worker, and then its hold. Only the worker's thread may use it. */
final class FleetClaim {
  final CompletableFuture<Optional<Grant>> acquire;
  private final EventLoop loop;
  private @Nullable ClientHold hold;

  FleetClaim(EventLoop loop, LockOptions options) {
    this.loop = loop;
    acquire =
        loop.call((engine, result) -> engine.acquire(options, Nanos.FOREVER, _ -> {}, result));
  }

  private Grant grant() {
    return acquire.join().orElseThrow();
  }

  /** Call it only after the grant, like {@link #ttl} and {@link #setValue}. */
  ClientHold hold() {
    if (hold == null) {
      hold = new ClientHold(loop, grant());
    }
    return hold;
  }

  long ttl() {
    return grant().ttl;
  }

  CompletableFuture<Boolean> setValue(String value) {
    Grant granted = grant();
    return loop.call((_, result) -> granted.setValue(value, result));
  }

  CompletableFuture<Boolean> isQueued() {
    return loop.call((engine, result) -> result.complete(engine.isQueued(acquire)));
  }

  /** Cancels the acquire, or releases its hold. It is safe to repeat. */
  CompletableFuture<Void> withdraw() {
    if (loop.abandon(acquire) || acquire.isCompletedExceptionally()) {
      return CompletableFuture.completedFuture(null);
    }
    return hold().releaseAsync();
  }
}
