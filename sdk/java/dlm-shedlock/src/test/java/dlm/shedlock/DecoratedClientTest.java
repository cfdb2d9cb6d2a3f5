package dlm.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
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

/** The provider on a decorator that overrides no default method, and injects faults. */
class DecoratedClientTest {
  static final Duration HOUR = Duration.ofHours(1);
  static final Duration NONE = Duration.ZERO;

  final FakeCluster fake = new FakeCluster();
  final Dlm dlm = decorate(Dlm.class, fake.client());
  final DlmLockProvider provider = DlmLockProvider.create(dlm, "app");
  Duration maxTtl = Duration.ofDays(1);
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
  @CsvSource({
    "PT0S, P1D, PT30S",
    "PT31S, P1D, PT2M",
    "PT10M, P1D, PT10M",
    "P365D, P1D, PT1H",
    "PT1H, PT5M, PT2M",
    "PT1H, PT20S, PT0S"
  })
  void choosesAStepThatIsAllowed(Duration atMost, Duration maximum, Duration expected) {
    maxTtl = maximum;
    lock(provider, atMost).unlock();
    assertEquals(expected, ttl);
  }

  @Test
  void aTtlThatWasSetIsExact() {
    Duration chosen = Duration.ofSeconds(7);
    lock(DlmLockProvider.create(dlm, "app", chosen), HOUR).unlock();
    assertEquals(chosen, ttl);
    assertThrows(IllegalArgumentException.class, () -> DlmLockProvider.create(dlm, "app", NONE));
  }

  @Test
  void theConstructorSetsNoTtlAndDoesNotRetry() {
    timeouts = 1;
    assertEquals(Optional.empty(), lock(new DlmLockProvider(dlm, "app"), HOUR).extend(HOUR, NONE));
    assertEquals(NONE, ttl);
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
          if (method.isDefault()) {
            return InvocationHandler.invokeDefault(self, method, arguments);
          }
          if (method.getName().equals("extendAsync") && timeouts-- > 0) {
            return CompletableFuture.failedFuture(new UnavailableException("no answer"));
          }
          if (method.getName().equals("ttl")) {
            ttl = (Duration) arguments[0];
          }
          if (method.getName().equals("tryAcquire")) {
            return tryAcquire((LockRequest) delegate);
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

  private Optional<Hold> tryAcquire(LockRequest request) {
    if (ttl.compareTo(maxTtl) > 0) {
      ttl = NONE;
      throw new InvalidArgumentException("the TTL is too long");
    }
    return request.tryAcquire().map(hold -> decorate(Hold.class, hold));
  }
}
