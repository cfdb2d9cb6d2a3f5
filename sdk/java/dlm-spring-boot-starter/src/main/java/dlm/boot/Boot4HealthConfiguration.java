package dlm.boot;

import dlm.client.Dlm;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Adapts {@link HealthProbe} to the health API of Spring Boot 4. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(HealthIndicator.class)
class Boot4HealthConfiguration {
  @Bean
  @ConditionalOnMissingBean(name = {"dlmHealthIndicator", "dlmHealthContributor"})
  HealthIndicator dlmHealthIndicator(Dlm dlm, DlmProperties properties) {
    HealthProbe probe = new HealthProbe(dlm, properties);
    return () -> {
      HealthProbe.Result result = probe.check();
      return Health.status(result.status()).withDetails(result.details()).build();
    };
  }
}
