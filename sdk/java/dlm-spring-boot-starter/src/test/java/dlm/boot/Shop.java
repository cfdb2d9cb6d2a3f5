package dlm.boot;

import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Import;

/** The application that {@link ReportsTest} starts. */
@SpringBootConfiguration
@EnableAutoConfiguration
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
@Import(Shop.Reports.class)
class Shop {
  static class Reports {
    private int sent;

    @SchedulerLock(name = "report")
    public void send() {
      sent++;
    }

    public int sent() {
      return sent;
    }
  }
}
