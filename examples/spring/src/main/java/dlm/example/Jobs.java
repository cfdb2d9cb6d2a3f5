package dlm.example;

import dlm.client.Hold;
import dlm.shedlock.DlmLockProvider;
import dlm.spring.DlmLockRegistry;
import java.time.Duration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

/** Two jobs under ShedLock, and one under a lock of the registry. */
@Component
public class Jobs {
  private final DlmLockProvider provider;
  private final DlmLockRegistry registry;
  private final Work work;

  Jobs(DlmLockProvider provider, DlmLockRegistry registry, Work work) {
    this.provider = provider;
    this.registry = registry;
    this.work = work;
  }

  @Scheduled(fixedDelay = 500)
  @SchedulerLock(name = "report", lockAtMostFor = "20s", lockAtLeastFor = "1s")
  public void report() throws InterruptedException {
    long token = provider.hold("report").token();
    work.runToEnd("report", token);
  }

  @Scheduled(fixedDelay = 500)
  @SchedulerLock(name = "archive", lockAtMostFor = "10m")
  public void archive() throws InterruptedException {
    Runnable extend = () -> LockExtender.extendActiveLock(Duration.ofMinutes(10), Duration.ZERO);
    work.runExtending("archive", provider.hold("archive").token(), extend);
  }

  @Scheduled(fixedDelay = 500)
  public void settle() throws InterruptedException {
    registry.executeLocked(
        "accounts",
        () -> {
          Hold hold = registry.obtain("accounts").hold();
          work.runWhileHeld("settle", hold); // calls hold.check() before each step
        });
  }
}
