package dlm.example;

import dlm.spring.DlmLockRegistry;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Runs four jobs, each in one copy of the application at a time. See docs/spring.md. */
@SpringBootApplication
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
public class Application {
  @Bean
  LockRegistryLeaderInitiator leaderInitiator(DlmLockRegistry registry, Dispatcher candidate) {
    return new LockRegistryLeaderInitiator(registry, candidate);
  }

  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
