package dlm.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.testing.FakeCluster;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RegistryOnFakeTest {
  @Test
  void aTestCanBeTheRivalAndCauseALoss() throws Exception {
    try (FakeCluster fake = new FakeCluster()) {
      FencedLock lock = new DlmLockRegistry(fake.client("app"), "app").obtain("key");
      Hold rival = fake.client("rival").lock("app/key").acquire();
      assertFalse(lock.tryLock(10, TimeUnit.MILLISECONDS));
      rival.close();
      assertTrue(lock.tryLock());
      assertEquals(List.of("app"), fake.holders("app/key"));
      Hold hold = lock.hold();
      fake.lose("app/key");
      assertFalse(hold.isHeld());
    }
  }
}
