package dlm.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.LockRequest;
import dlm.client.Loss;
import dlm.client.UnavailableException;
import dlm.testing.FakeCluster;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The provider on a decorator that records TTLs, and injects faults. */
class DecoratedClientTest {
  static final Duration HOUR = Duration.ofHours(1);
  static final Duration NONE = Duration.ZERO;

  final FakeCluster fake = new FakeCluster();
  final Dlm dlm = decorate(Dlm.class, fake.client());
  final DlmLockProvider provider = DlmLockProvider.create(dlm, "app");
  Duration preferredTtl = NONE;
  Duration ttl = NONE;
  int timeouts;

  @AfterEach
  void close() {
    fake.close();
  }

  static SimpleLock lock(DlmLockProvider provider, Duration atMost) {
    return provider.lock(new LockConfiguration(Instant.now(), "job", atMost, NONE)).orElseThrow();
  }

  @ParameterizedTest
  @CsvSource({"PT0S, PT30S", "PT31S, PT2M", "PT10M, PT10M", "P365D, PT1H"})
  void prefersTheNextStep(Duration atMost, Duration expected) {
    lock(provider, atMost).unlock();
    assertEquals(expected, preferredTtl);
  }

  @Test
  void aTtlThatWasSetIsExact() {
    Duration chosen = Duration.ofSeconds(7);
    lock(DlmLockProvider.create(dlm, "app", chosen), HOUR).unlock();
    assertEquals(chosen, ttl);
    assertThrows(IllegalArgumentException.class, () -> DlmLockProvider.create(dlm, "app", NONE));
  }

  @Test
  void anExtensionOutlastsTimeoutsEvenAfterTheClose() {
    SimpleLock job = lock(provider, HOUR);
    dlm.close();
    assertEquals(Loss.Cause.CLIENT_CLOSED, provider.hold("job").loss().orElseThrow().cause());
    timeouts = 2;
    SimpleLock extended = job.extend(HOUR, NONE).orElseThrow();
    assertEquals(List.of("fake"), fake.holders("app/job"));
    extended.unlock();
    assertEquals(List.of(), fake.holders("app/job"));
  }

  @Test
  void retriesEndWithTheLimit() {
    timeouts = Integer.MAX_VALUE;
    assertEquals(Optional.empty(), lock(provider, Duration.ofMillis(50)).extend(HOUR, NONE));
  }

  @Test
  void retriesEndWithAnInterrupt() {
    SimpleLock job = lock(provider, HOUR);
    timeouts = Integer.MAX_VALUE;
    Thread.currentThread().interrupt();
    assertEquals(Optional.empty(), job.extend(HOUR, NONE));
    assertTrue(Thread.interrupted());
    job.unlock();
  }

  @Test
  void worksWithoutTheDecorator() {
    SimpleLock job = lock(DlmLockProvider.create(fake.client(), "app"), HOUR);
    SimpleLock extended = job.extend(HOUR, NONE).orElseThrow();
    fake.lose("app/job");
    assertEquals(Optional.empty(), extended.extend(HOUR, NONE));
    extended.unlock();
  }

  private <T> T decorate(Class<T> type, Object delegate) {
    InvocationHandler handler =
        (self, method, arguments) -> {
          if (method.getName().equals("extendAsync") && timeouts-- > 0) {
            return CompletableFuture.failedFuture(new UnavailableException("no answer"));
          }
          if (method.getName().equals("ttl")) {
            ttl = (Duration) arguments[0];
          }
          if (method.getName().equals("preferTtl")) {
            preferredTtl = (Duration) arguments[0];
          }
          if (method.getName().equals("tryAcquire")) {
            return ((LockRequest) delegate).tryAcquire().map(hold -> decorate(Hold.class, hold));
          }
          try {
            Object result = method.invoke(delegate, arguments);
            return result instanceof LockRequest ? decorate(LockRequest.class, result) : result;
          } catch (ReflectiveOperationException e) {
            throw e.getCause();
          }
        };
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
