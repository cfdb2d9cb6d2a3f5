package dlm.example;

import dlm.spring.DlmLockRegistry;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

/** Separate from {@link Application}, which a test slice loads without the candidate. */
@Configuration
class Election {
  @Bean
  LockRegistryLeaderInitiator leaderInitiator(DlmLockRegistry registry, Dispatcher candidate) {
    return new LockRegistryLeaderInitiator(registry, candidate);
  }
}
