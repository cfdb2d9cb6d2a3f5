package dlm.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.logging.Logger;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ProviderOnFakeTest {
  static final Duration HOUR = Duration.ofHours(1);

  final FakeCluster fake = new FakeCluster();
  final Dlm rival = fake.client("rival");
  final DlmLockProvider provider = DlmLockProvider.create(fake.client(), "app");

  @AfterEach
  void close() {
    fake.close();
  }

  Optional<SimpleLock> lock(Duration atLeast) {
    return provider.lock(new LockConfiguration(Instant.now(), "job", HOUR, atLeast));
  }

  @Test
  void keepsTheLockForItsMinimumUntilRevoked() throws Exception {
    lock(Duration.ZERO).orElseThrow().unlock();
    lock(HOUR).orElseThrow().unlock();
    assertEquals(Optional.empty(), lock(Duration.ZERO));
    assertTrue(rival.lookup("app/job").holders().get(0).kept());
    fake.revoke("app/job");
    lock(Duration.ZERO).orElseThrow().unlock();
  }

  @Test
  void anExtensionReplacesTheLimit() throws Exception {
    SimpleLock job =
        lock(Duration.ZERO).orElseThrow().extend(Duration.ofDays(1), Duration.ZERO).orElseThrow();
    assertTrue(provider.hold("job").remaining().compareTo(HOUR) > 0);
    SimpleLock shortened = job.extend(Duration.ofMillis(20), Duration.ZERO).orElse(job);
    rival.lock("app/job").acquire();
    shortened.unlock();
    assertEquals(List.of("rival"), fake.holders("app/job"));
  }

  @Test
  void theAdviceForALostJobNamesItsHold() {
    var configuration = new LockConfiguration(Instant.now(), "Ann's", HOUR, Duration.ZERO);
    SimpleLock job = provider.lock(configuration).orElseThrow();
    long token = provider.hold("Ann's").token();
    fake.lose("app/Ann's");
    List<String> warnings = new ArrayList<>();
    Logger logger = Logger.getLogger("dlm.shedlock");
    logger.setFilter(entry -> !warnings.add(entry.getMessage()));
    try {
      job.unlock();
    } finally {
      logger.setFilter(null);
    }
    String command = "dlm revoke --now --token " + token + " -- 'app/Ann'\\''s'";
    assertTrue(warnings.stream().anyMatch(text -> text.endsWith(command)), warnings.toString());
  }

  @Test
  void aLostJobCannotBeExtended() {
    SimpleLock job = lock(Duration.ZERO).orElseThrow();
    fake.lose("app/job");
    assertEquals(Optional.empty(), job.extend(HOUR, Duration.ZERO));
    job.unlock();
  }
}
