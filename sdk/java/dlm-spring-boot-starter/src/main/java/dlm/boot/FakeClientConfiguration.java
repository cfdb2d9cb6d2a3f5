package dlm.boot;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Primary;
import org.springframework.util.ClassUtils;

/** Connects the application to a test's {@link FakeCluster} bean. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(FakeCluster.class)
@ConditionalOnBean(FakeCluster.class)
@ConditionalOnMissingBean(ClientReplacer.class)
class FakeClientConfiguration {
  private static final String TEST_FRAMEWORK = "org.springframework.test.context.TestContext";

  /** Primary, so that an application with its own client does not lock in a real cluster. */
  @Bean
  @Primary
  Dlm dlmFakeClient(FakeCluster cluster, DlmProperties properties, ApplicationContext context) {
    requireTest(context.getClassLoader());
    String label = properties.client().label();
    return label == null || label.isEmpty() ? cluster.client() : cluster.client(label);
  }

  static void requireTest(@Nullable ClassLoader loader) {
    // The property spring.main.sources can make a bean of any class.
    if (!ClassUtils.isPresent(TEST_FRAMEWORK, loader)) {
      throw new IllegalStateException(
          "a FakeCluster excludes no other copy, so it is only for tests with spring-test");
    }
  }
}
