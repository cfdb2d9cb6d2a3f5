package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.springframework.aot.AotDetector;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.SpringProperties;

/** What outlives one context with {@link AutoConfigureFakeCluster}. */
class FakeClusterLifetimeTest {
  @AutoConfigureFakeCluster
  static class Annotated {}

  static class StaticClient {
    static final Dlm CLIENT = build();
  }

  static class StaticContext {
    static final List<String> WARNINGS = warningsOfABean(FakeClusterLifetimeTest::build);
  }

  /** Fails unless the client is replaced, so this test never reaches a server. */
  private static Dlm build() {
    return Dlm.builder().label("bean").ca(Path.of("missing.crt")).build();
  }

  private static List<String> warningsOfABean(Supplier<Dlm> client) {
    List<String> messages = new ArrayList<>();
    Logger log = Logger.getLogger("dlm");
    log.setFilter(entry -> !messages.add(entry.getMessage()));
    try {
      Contexts.application(Map.of())
          .withUserConfiguration(Annotated.class)
          .withBean(Dlm.class, client)
          .run(context -> {
            context.getBean(Dlm.class).lock("a").acquire();
            assertThat(context.getBean(FakeCluster.class).holders("a")).containsExactly("bean");
          });
    } finally {
      log.setFilter(null);
    }
    return messages.stream().filter(message -> message.contains("stays in")).toList();
  }

  @Test
  void warnsOfAClientInAStaticField() {
    assertThat(warningsOfABean(() -> StaticClient.CLIENT))
        .singleElement()
        .asString()
        .contains(StaticClient.class.getName());
  }

  @Test
  void doesNotWarnOfABeansOwnClient() {
    assertThat(warningsOfABean(FakeClusterLifetimeTest::build)).isEmpty();
    assertThat(StaticContext.WARNINGS).isEmpty();
  }

  /** In AOT mode, Spring customizes a context that has the definitions from the build already. */
  @Test
  void keepsTheDefinitionsThatWereGeneratedAheadOfTime() {
    var customizer =
        new FakeClusterCustomizerFactory().createContextCustomizer(Annotated.class, List.of());
    try (var context = new GenericApplicationContext()) {
      context.setAllowBeanDefinitionOverriding(false); // as in Boot
      customizer.customizeContext(context, null);
      String[] generated = context.getBeanDefinitionNames();
      SpringProperties.setFlag(AotDetector.AOT_ENABLED);
      customizer.customizeContext(context, null);
      assertThat(context.getBeanDefinitionNames()).containsExactly(generated);
    } finally {
      SpringProperties.setProperty(AotDetector.AOT_ENABLED, null);
    }
  }
}
