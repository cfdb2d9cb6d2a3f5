package dlm.example;

import dlm.spring.DlmLeaderInitiator;
import dlm.spring.DlmLockRegistry;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Separate from {@link Application}, which a test slice loads without the candidate. */
@Configuration
class Election {
  @Bean
  DlmLeaderInitiator leaderInitiator(DlmLockRegistry registry, Dispatcher candidate) {
    return new DlmLeaderInitiator(registry, candidate);
  }
}
