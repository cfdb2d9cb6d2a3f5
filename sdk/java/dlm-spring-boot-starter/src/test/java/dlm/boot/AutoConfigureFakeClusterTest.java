package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.Dlm;
import dlm.client.InvalidArgumentException;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Primary;
import org.springframework.context.annotation.Scope;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.TestPropertySource;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

/** Like a slice, this test loads no auto-configuration by itself. */
@SpringJUnitConfig(AutoConfigureFakeClusterTest.OwnClients.class)
@DirtiesContext // an open context would warn of the other tests' real clients
@TestPropertySource(properties = {"dlm.jobs.enabled=false", "dlm.keys.namespace=shop"})
@AutoConfigureFakeCluster
class AutoConfigureFakeClusterTest {
  record Billing(Dlm dlm) {}

  @Configuration
  static class OwnClients {
    @Bean
    @Primary
    Dlm primary() {
      return build("primary");
    }

    @Bean
    Billing byCall() {
      return new Billing(primary());
    }

    @Bean
    @Lazy
    Billing inline() {
      return new Billing(build("inline"));
    }

    @Bean
    @Scope("prototype")
    Billing scoped() {
      return new Billing(build("scoped"));
    }
  }

  @AutoConfigureFakeCluster
  static class Annotated {}

  @Autowired FakeCluster cluster;
  @Autowired ApplicationContext beans;

  /** Fails unless the client is replaced, so this test never reaches a server. */
  private static Dlm build(String label) {
    return Dlm.builder().label(label).ca(Path.of("missing.crt")).build();
  }

  @Test
  void replacesEveryClientOfABean() throws Exception {
    for (String name : List.of("byCall", "scoped", "inline", "scoped")) {
      beans.getBean(name, Billing.class).dlm().lock("a").shared().acquire();
    }
    assertThat(cluster.holders("a")).containsExactly("primary", "scoped", "inline", "scoped");
    beans.getBean(DlmLockRegistry.class).obtain("b").lock();
    assertThat(cluster.holders("shop/b")).containsExactly("primary");
  }

  @Test
  void warnsOfAClientOutsideABean() {
    List<String> messages = new ArrayList<>();
    Logger log = Logger.getLogger("dlm");
    log.setFilter(entry -> !messages.add(entry.getMessage()));
    try {
      assertThatThrownBy(() -> build("late")).isInstanceOf(InvalidArgumentException.class);
      Contexts.application(Map.of()).withUserConfiguration(Annotated.class).run(context -> {});
    } finally {
      log.setFilter(null);
    }
    assertThat(messages).anyMatch(message -> message.contains("locks in a real cluster"));
    assertThat(messages).anyMatch(message -> message.contains("has already built"));
  }

  @Test
  void rejectsARealClientFromAnotherThread() {
    Contexts.application(Map.of())
        .withUserConfiguration(Annotated.class)
        .withBean(Dlm.class, () -> CompletableFuture.supplyAsync(this::closedClient).join())
        .run(context ->
            assertThat(context)
                .getFailure()
                .hasStackTraceContaining("would lock in a real cluster"));
  }

  private Dlm closedClient() {
    try (Dlm client = Dlm.builder().environment(Map.of()).build()) {
      return client;
    }
  }

  @Test
  void needsATest() {
    Contexts.application(Map.of())
        .withUserConfiguration(Annotated.class)
        .withClassLoader(new FilteredClassLoader("org.springframework.test"))
        .run(context -> assertThat(context).getFailure().hasStackTraceContaining("only for tests"));
  }

  @Test
  void doesNotDependOnBootsTestSupport() {
    assertThat(beans.getBeansOfType(FakeClusterCustomizerFactory.Imports.class)).hasSize(1);
  }
}
