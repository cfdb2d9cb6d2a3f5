package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.InvalidArgumentException;
import dlm.testing.FakeCluster;
import java.time.Duration;
import java.time.Instant;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.config.ScheduledTaskHolder;
import org.springframework.test.annotation.DirtiesContext;

/** Tests a job that has already run, as docs/spring.md says. */
@DirtiesContext
@SpringBootTest({
  "dlm.jobs.namespace=shop/jobs",
  "dlm.keys.enabled=false",
  "scheduling.enabled=false"
})
@Import({Scheduling.class, DigestTest.Digest.class})
@AutoConfigureFakeCluster
class DigestTest {
  static class Digest {
    private int sent;

    @Scheduled(fixedDelay = 500)
    @SchedulerLock(name = "digest", lockAtMostFor = "2h", lockAtLeastFor = "1h")
    public void send() {
      sent++;
    }

    public int sent() {
      return sent;
    }
  }

  @Autowired FakeCluster cluster;
  @Autowired Digest digest;

  @BeforeEach
  void freeTheLock() {
    if (!cluster.holders("shop/jobs/digest").isEmpty()) {
      cluster.revoke("shop/jobs/digest");
    }
  }

  @RepeatedTest(2)
  void runsOnceInEachTest() {
    int before = digest.sent();
    digest.send();
    digest.send();
    assertThat(digest.sent()).isEqualTo(before + 1);
  }

  @Test
  void nothingIsScheduled(@Autowired ApplicationContext context) {
    assertThat(context.getBeansOfType(ScheduledTaskHolder.class)).isEmpty();
  }

  @Test
  void revokingAFreeLockThrows() {
    assertThatThrownBy(() -> cluster.revoke("shop/jobs/digest"))
        .isInstanceOf(InvalidArgumentException.class);
  }

  @Test
  void theFakeFreesALostJobsLockAtOnce(@Autowired LockProvider provider) {
    var job = new LockConfiguration(Instant.now(), "lost", Duration.ofHours(1), Duration.ZERO);
    SimpleLock running = provider.lock(job).orElseThrow();
    cluster.lose("shop/jobs/lost");
    assertThat(cluster.holders("shop/jobs/lost")).isEmpty();
    running.unlock();
  }
}
