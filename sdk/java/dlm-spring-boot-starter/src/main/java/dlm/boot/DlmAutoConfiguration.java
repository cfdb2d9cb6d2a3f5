package dlm.boot;

import dlm.client.Dlm;
import dlm.shedlock.DlmLockProvider;
import dlm.spring.DlmLockRegistry;
import java.time.Duration;
import net.javacrumbs.shedlock.core.LockProvider;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.integration.support.locks.LockRegistry;

/** Creates the client, the ShedLock provider and the lock registry, unless the application does. */
@AutoConfiguration
@EnableConfigurationProperties(DlmProperties.class)
// The real client yields to the fake one, which must therefore come first.
@Import({FakeClientConfiguration.class, ClientConfiguration.class, EmptyAsUnset.class})
public class DlmAutoConfiguration {
  /** Unconditional, so that {@link WithLock} without a registry fails the start. */
  @Bean
  @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
  static WithLockProcessor dlmWithLockProcessor(
      ConfigurableListableBeanFactory beans, Environment environment) {
    return new WithLockProcessor(
        beans, environment.getProperty("spring.aop.proxy-target-class", Boolean.class, true));
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass({LockProvider.class, DlmLockProvider.class})
  @ConditionalOnProperty(name = "dlm.jobs.enabled", matchIfMissing = true)
  static class JobsConfiguration {
    @Bean
    @ConditionalOnMissingBean(LockProvider.class)
    DlmLockProvider dlmLockProvider(Dlm dlm, DlmProperties properties) {
      String namespace = requireNamespace("dlm.jobs", properties.jobs().namespace());
      Duration ttl = properties.jobs().ttl();
      return ttl == null
          ? DlmLockProvider.create(dlm, namespace)
          : DlmLockProvider.create(dlm, namespace, ttl);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass({LockRegistry.class, DlmLockRegistry.class})
  @ConditionalOnProperty(name = "dlm.keys.enabled", matchIfMissing = true)
  static class KeysConfiguration {
    @Bean
    @ConditionalOnMissingBean(LockRegistry.class)
    DlmLockRegistry dlmLockRegistry(Dlm dlm, DlmProperties properties) {
      String namespace = requireNamespace("dlm.keys", properties.keys().namespace());
      Duration ttl = properties.keys().ttl();
      return ttl == null
          ? new DlmLockRegistry(dlm, namespace)
          : new DlmLockRegistry(dlm, namespace, ttl);
    }
  }

  /** Also applies to a registry that the application declares. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass({LockRegistry.class, DlmLockRegistry.class})
  @Import(OpenInViewWarning.class)
  static class WarningsConfiguration {}

  /** A default such as the application's name could change in a deploy, and run jobs twice. */
  private static String requireNamespace(String group, @Nullable String namespace) {
    String property = group + ".namespace";
    if (namespace == null || namespace.isBlank()) {
      throw new IllegalStateException(
          property
              + " is not set. Set it to a prefix for lock names that all copies share, or set "
              + group
              + ".enabled=false");
    }
    // Boot binds a placeholder that it cannot resolve as plain text.
    if (namespace.contains("${")) {
      throw new IllegalStateException(property + " has an unresolved placeholder: " + namespace);
    }
    return namespace;
  }
}
