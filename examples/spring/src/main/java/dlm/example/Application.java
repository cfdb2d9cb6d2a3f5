package dlm.example;

import dlm.client.Dlm;
import dlm.shedlock.DlmLockProvider;
import dlm.spring.DlmLockRegistry;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Runs three jobs, each in one copy of the application at a time. See docs/spring.md. */
@SpringBootApplication
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
public class Application {
  @Bean
  Dlm dlm() {
    return Dlm.fromEnvironment(); // Spring closes it at shutdown
  }

  @Bean
  DlmLockProvider lockProvider(Dlm dlm) {
    return new DlmLockProvider(dlm, "shop/jobs");
  }

  @Bean
  DlmLockRegistry lockRegistry(Dlm dlm) {
    return new DlmLockRegistry(dlm, "shop/locks");
  }

  @Bean
  LockRegistryLeaderInitiator leaderInitiator(DlmLockRegistry registry, Dispatcher candidate) {
    return new LockRegistryLeaderInitiator(registry, candidate);
  }

  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
