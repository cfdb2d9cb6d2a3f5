package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.client.Dlm;
import dlm.shedlock.DlmLockProvider;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import java.util.Map;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;

class BeansTest {
  private static final String WITH_HEALTH = "management.health.dlm.enabled=true";

  private final ApplicationContextRunner unconfigured =
      Contexts.unconfigured(Map.of()).withPropertyValues(WITH_HEALTH);
  private final ApplicationContextRunner application = Contexts.application(Map.of());

  @Test
  void runsOnTheIntendedBoot() {
    assertThat(SpringBootVersion.getVersion()).startsWith(System.getProperty("springBoot", "3"));
  }

  @Test
  void excludesCopiesThatDeclareTheirBeans() {
    application
        .withBean(FakeCluster.class)
        .run(context -> {
          Dlm other = context.getBean(FakeCluster.class).client();
          assertThat(context.getBean(DlmLockProvider.class).lock(Contexts.job("a"))).isPresent();
          assertThat(context.getBean(DlmLockRegistry.class).obtain("a").tryLock()).isTrue();
          assertThat(DlmLockProvider.create(other, "shop/jobs").lock(Contexts.job("a"))).isEmpty();
          assertThat(new DlmLockRegistry(other, "shop/locks").obtain("a").tryLock()).isFalse();
        });
  }

  @Test
  void needsNoOptionalLibrary() {
    var loader =
        new FilteredClassLoader(
            "net.javacrumbs",
            "dlm.testing",
            "org.springframework.integration",
            "org.springframework.boot.actuate",
            "org.springframework.boot.health");
    unconfigured
        .withClassLoader(loader)
        .run(context ->
            assertThat(context)
                .hasSingleBean(Dlm.class)
                .doesNotHaveBean(LockProvider.class)
                .doesNotHaveBean(LockRegistry.class)
                .doesNotHaveBean("dlmHealthIndicator"));
  }

  @ParameterizedTest
  @CsvSource({"dlm.jobs, dlmLockProvider", "dlm.keys, dlmLockRegistry"})
  void omitsADisabledBean(String group, String bean) {
    application.run(context -> assertThat(context).hasBean(bean));
    application
        .withPropertyValues(group + ".enabled=false")
        .run(context -> assertThat(context).doesNotHaveBean(bean));
  }

  @ParameterizedTest
  @CsvSource({
    "management.health.defaults.enabled=true, false",
    "management.health.dlm.enabled=false, false",
    "management.health.dlm.enabled=true, true"
  })
  void hasTheHealthIndicatorOnlyOnRequest(String property, boolean present) {
    application
        .withPropertyValues(property)
        .run(context -> assertThat(context.containsBean("dlmHealthIndicator")).isEqualTo(present));
  }

  @Test
  void yieldsToTheApplicationsBeans() {
    unconfigured
        .withBean("own", Dlm.class, BeansTest::unusedClient)
        .withBean(LockProvider.class, () -> job -> Optional.empty())
        .withBean(DefaultLockRegistry.class)
        .withBean("dlmHealthIndicator", String.class, () -> "own")
        .run(context -> {
          assertThat(context)
              .hasSingleBean(Dlm.class)
              .hasSingleBean(LockProvider.class)
              .hasSingleBean(LockRegistry.class);
          assertThat(context.getBean("dlmHealthIndicator")).isEqualTo("own");
        });
  }

  @Test
  void startsWithClientsOfTwoClusters() {
    unconfigured
        .withBean("east", Dlm.class, BeansTest::unusedClient)
        .withBean("west", Dlm.class, BeansTest::unusedClient)
        .withPropertyValues("dlm.jobs.enabled=false", "dlm.keys.enabled=false")
        .run(context -> assertThat(context).doesNotHaveBean("dlmHealthIndicator"));
  }

  @Test
  void fakeWinsOverTheApplicationsClient() {
    application
        .withBean("dlm", Dlm.class, BeansTest::unusedClient)
        .withBean(FakeCluster.class)
        .withPropertyValues("dlm.client.label=shop")
        .run(context -> {
          context.getBean(DlmLockRegistry.class).obtain("a").lock();
          assertThat(context.getBean(FakeCluster.class).holders("shop/locks/a"))
              .containsExactly("shop");
        });
  }

  @Test
  void fakeNeedsNoCredentials() {
    application
        .withBean(FakeCluster.class)
        .withPropertyValues("dlm.client.ca=missing.crt")
        .run(context -> assertThat(context).hasSingleBean(Dlm.class));
  }

  @Test
  void fakeNeedsItsBeanAndATest() {
    application.run(context -> assertThat(context).doesNotHaveBean("dlmFakeClient"));
    application
        .withBean(FakeCluster.class)
        .withClassLoader(new FilteredClassLoader("org.springframework.test"))
        .run(context -> assertThat(context).getFailure().hasStackTraceContaining("only for tests"));
  }

  /** It is closed, so that any use fails. */
  private static Dlm unusedClient() {
    try (FakeCluster cluster = new FakeCluster()) {
      return cluster.client();
    }
  }
}
