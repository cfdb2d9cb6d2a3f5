package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.springframework.test.util.ReflectionTestUtils.invokeMethod;

import dlm.client.Dlm;
import dlm.client.LockState;
import dlm.client.UnavailableException;
import dlm.testing.FakeCluster;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ApplicationContext;

class HealthTest {
  /** Times out at once, and records how long the caller would have waited. */
  private static final class UnansweredLookup extends CompletableFuture<LockState> {
    final List<Long> waitsMillis = new ArrayList<>();

    @Override
    public LockState get(long timeout, TimeUnit unit) throws TimeoutException {
      waitsMillis.add(unit.toMillis(timeout));
      throw new TimeoutException();
    }
  }

  private final List<UnansweredLookup> lookups = new ArrayList<>();

  private Dlm silentClient() {
    return (Dlm)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {Dlm.class},
            (proxy, method, arguments) -> {
              assertThat(method.getName()).isEqualTo("lookupAsync");
              UnansweredLookup lookup = new UnansweredLookup();
              lookups.add(lookup);
              return lookup;
            });
  }

  @Test
  void checksShareOneLookupAndWaitLessThanTwoSeconds() {
    Contexts.application(Map.of())
        .run(context -> {
          HealthProbe probe = new HealthProbe(silentClient(), context.getBean(DlmProperties.class));
          assertThat(probe.check().status()).isEqualTo("DOWN");
          assertThat(probe.check().status()).isEqualTo("DOWN");
          assertThat(lookups).hasSize(1);
          assertThat(lookups.get(0).waitsMillis).hasSize(2).allMatch(millis -> millis < 2000);

          lookups.get(0).completeExceptionally(new UnavailableException("no server answers"));
          probe.check();
          assertThat(lookups).hasSize(2);
        });
  }

  @EnableAutoConfiguration
  static class WithActuator {}

  @Test
  void isNoPartOfLivenessOrReadiness() {
    Contexts.application(Map.of())
        .withBean(FakeCluster.class)
        .withUserConfiguration(WithActuator.class)
        .withPropertyValues(
            "management.health.dlm.enabled=true", "management.endpoint.health.probes.enabled=true")
        .run(context -> {
          context.getBean(Dlm.class).close();
          assertThat(componentAt(context, "dlm"))
              .hasFieldOrPropertyWithValue("status.code", "DOWN");
          for (String name : List.of("liveness", "readiness")) {
            Object group = invokeMethod(context.getBean("healthEndpointGroups"), "get", name);
            Boolean isMember = invokeMethod(group, "isMember", "dlm");
            assertThat(isMember).as(name).isFalse();
          }
        });
  }

  private static Object componentAt(ApplicationContext context, String... path) {
    return invokeMethod(context.getBean("healthEndpoint"), "healthForPath", (Object) path);
  }
}
