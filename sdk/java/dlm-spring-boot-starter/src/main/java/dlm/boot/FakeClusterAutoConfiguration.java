package dlm.boot;

import dlm.testing.FakeCluster;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;

/** The beans of {@link AutoConfigureFakeCluster}. Nothing else loads this class. */
@AutoConfiguration(before = DlmAutoConfiguration.class)
@Import(ClientReplacer.class)
class FakeClusterAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  FakeCluster dlmFakeCluster() {
    return new FakeCluster();
  }
}
