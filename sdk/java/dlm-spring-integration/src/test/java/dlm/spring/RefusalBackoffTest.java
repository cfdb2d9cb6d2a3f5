package dlm.spring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.AccessDeniedException;
import dlm.client.DlmException;
import dlm.client.FencedLock;
import dlm.client.UnavailableException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

class RefusalBackoffTest {
  final Logger logger = Logger.getLogger("dlm.spring");
  final BlockingQueue<String> warnings = new LinkedBlockingQueue<>();
  final List<Long> requestTimes = new ArrayList<>();
  DlmException error = new AccessDeniedException("shop may not acquire it");
  long millis;

  final FencedLock lock =
      (FencedLock)
          Proxy.newProxyInstance(
              getClass().getClassLoader(),
              new Class<?>[] {FencedLock.class},
              (self, method, arguments) ->
                  switch (method.getName()) {
                    case "tryLock" -> answer();
                    case "getHoldCount" -> 0;
                    case "wouldReenter" -> false;
                    default -> "app/leader";
                  });
  final RefusalBackoff backoff = new RefusalBackoff(lock, () -> MILLISECONDS.toNanos(millis));

  @BeforeEach
  void captureWarnings() {
    logger.setFilter(entry -> !warnings.add(entry.getMessage()));
  }

  @AfterEach
  void restoreLogger() {
    logger.setFilter(null);
  }

  private boolean answer() {
    requestTimes.add(millis);
    if (error != null) {
      throw error;
    }
    return true;
  }

  private void failUntil(long end) {
    for (; millis < end; millis += 50) {
      assertSame(error, assertThrows(DlmException.class, () -> backoff.tryLock(0)));
    }
  }

  @Test
  void warnsOnceAndSlowsDownUntilTheDenialEnds() throws Exception {
    failUntil(35_050);
    assertEquals(List.of(0L, 50L, 1050L, 3050L, 7050L, 15_050L, 25_050L), requestTimes);
    assertEquals(1, warnings.size());

    error = null;
    assertTrue(backoff.tryLock(0));
    error = new AccessDeniedException("denied again");
    failUntil(60_000);
    assertEquals(2, warnings.size());
  }

  @Test
  void anOutageDelaysNoElection() {
    error = new UnavailableException("no answer");
    failUntil(1000);
    assertEquals(20, requestTimes.size());
  }

  @Test
  void aDeniedInitiatorSaysWhy() throws Exception {
    var initiator =
        new LockRegistryLeaderInitiator(key -> new RegistryLock(lock, () -> lock, false));
    initiator.start();
    try {
      String warning = warnings.take();
      assertTrue(warning.contains("app/leader") && warning.contains(error.getMessage()), warning);
    } finally {
      initiator.destroy();
    }
  }
}
