package dlm.boot;

import dlm.client.AccessDeniedException;
import dlm.client.Dlm;
import dlm.client.LockState;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.util.StringUtils;

/** Tells whether the cluster answers a lookup, which needs no session and writes nothing. */
final class HealthProbe {
  /** Leaves Actuator time to answer within two seconds. */
  private static final long TIMEOUT_MILLIS = 1500;

  record Result(String status, Map<String, String> details) {}

  private final Dlm dlm;
  private final String lock;
  private @Nullable Future<LockState> lookup;

  HealthProbe(Dlm dlm, DlmProperties properties) {
    this.dlm = dlm;
    lock = readableNamespace(properties) + "/health";
  }

  /** Prefers a namespace of the application, because each denial adds a line to the audit log. */
  private static String readableNamespace(DlmProperties properties) {
    return Stream.of(properties.keys().namespace(), properties.jobs().namespace())
        .filter(StringUtils::hasText)
        .findFirst()
        .orElse("dlm");
  }

  Result check() {
    try {
      sharedLookup().get(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
      return new Result("UP", Map.of());
    } catch (TimeoutException e) {
      return failed("DOWN", "the cluster has not answered within " + TIMEOUT_MILLIS + " ms");
    } catch (ExecutionException e) {
      // A denial shows that a server answers, and the application's own locks may be allowed.
      boolean denied = e.getCause() instanceof AccessDeniedException;
      return failed(denied ? "UNKNOWN" : "DOWN", String.valueOf(e.getCause()));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return failed("UNKNOWN", "the check was interrupted");
    } catch (RuntimeException e) {
      return failed("DOWN", e.toString()); // an exception would fail the whole endpoint
    }
  }

  /** Checks share a lookup in flight, so that lookups do not pile up during an outage. */
  private synchronized Future<LockState> sharedLookup() {
    if (lookup == null || lookup.isDone()) {
      lookup = dlm.lookupAsync(lock);
    }
    return lookup;
  }

  private static Result failed(String status, String error) {
    return new Result(status, Map.of("error", error));
  }
}
