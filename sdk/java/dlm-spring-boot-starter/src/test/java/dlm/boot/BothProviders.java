package dlm.boot;

import java.time.Duration;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;

/** The recipe of docs/spring.md for moving from another provider. */
record BothProviders(LockProvider old, LockProvider dlm) implements ExtensibleLockProvider {
  @Override
  public Optional<SimpleLock> lock(LockConfiguration job) {
    Optional<SimpleLock> first = old.lock(job);
    Optional<SimpleLock> both = Optional.empty();
    try {
      both = first.flatMap(a -> dlm.lock(job).map(b -> new BothLocks(a, b)));
      return both;
    } finally {
      if (both.isEmpty()) {
        first.ifPresent(SimpleLock::unlock);
      }
    }
  }

  record BothLocks(SimpleLock old, SimpleLock dlm) implements SimpleLock {
    @Override
    public Optional<SimpleLock> extend(Duration atMost, Duration atLeast) {
      return old.extend(atMost, atLeast)
          .flatMap(a -> dlm.extend(atMost, atLeast).map(b -> new BothLocks(a, b)));
    }

    @Override
    public void unlock() {
      try {
        dlm.unlock();
      } finally {
        old.unlock();
      }
    }
  }
}
