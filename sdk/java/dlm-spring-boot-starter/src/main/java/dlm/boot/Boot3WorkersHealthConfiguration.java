package dlm.boot;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Adapts {@link WorkersProbe} to the health API of Spring Boot 3. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(HealthIndicator.class)
class Boot3WorkersHealthConfiguration {
  @Bean
  @ConditionalOnMissingBean(name = {"dlmWorkersHealthIndicator", "dlmWorkersHealthContributor"})
  HealthIndicator dlmWorkersHealthIndicator(ListableBeanFactory beans) {
    return () -> {
      HealthProbe.Result result = WorkersProbe.check(beans);
      return Health.status(result.status()).withDetails(result.details()).build();
    };
  }
}
