package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.boot.Shop.Reports;
import dlm.client.Hold;
import dlm.testing.FakeCluster;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.TestPropertySource;

/** The test that docs/spring.md shows. */
@DirtiesContext
@TestPropertySource(properties = {"dlm.jobs.namespace=shop/jobs", "dlm.keys.enabled=false"})
@SpringBootTest
@AutoConfigureFakeCluster
class ReportsTest {
  @Autowired FakeCluster cluster;
  @Autowired Reports reports;

  @Test
  void skipsWhileAnotherCopyRuns() throws InterruptedException {
    try (Hold otherCopy = cluster.client().lock("shop/jobs/report").acquire()) {
      reports.send();
      assertThat(reports.sent()).isZero();
    }
    reports.send();
    assertThat(reports.sent()).isOne();
  }
}
