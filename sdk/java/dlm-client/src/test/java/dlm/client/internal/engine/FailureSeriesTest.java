package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class FailureSeriesTest {
  private static final long TTL = 30 * SECOND;

  @Test
  void workThatTakesTheTtlToFailFormsOneSeries() {
    var series = new FailureSeries(TTL);
    long now = 0;
    for (int failure = 1; failure <= 3; failure++) {
      series.onRun(now);
      now += TTL;
      now += series.onReturned(new IllegalStateException(), now);
      assertEquals(failure == 3, series.spansTtl(now));
    }
    series.onRun(now);
    assertEquals(3, series.count(now + 2 * TTL - 1));
    assertEquals(0, series.count(now + 2 * TTL));
  }
}
