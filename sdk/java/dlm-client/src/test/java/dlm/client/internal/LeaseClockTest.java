package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class LeaseClockTest {
  @Test
  void countsSuspendsEvenAfterTheWallClockWasSetBack() {
    AtomicLong nanos = new AtomicLong(-5 * SECOND);
    AtomicLong millis = new AtomicLong(1_800_000_000_000L);
    LeaseClock clock = new LeaseClock(nanos::get, millis::get);
    nanos.addAndGet(SECOND);
    millis.addAndGet(1000);
    assertEquals(SECOND, clock.now());
    millis.addAndGet(-3_600_000);
    assertEquals(SECOND, clock.now());
    millis.addAndGet(60_000);
    assertEquals(61 * SECOND, clock.now());
  }
}
