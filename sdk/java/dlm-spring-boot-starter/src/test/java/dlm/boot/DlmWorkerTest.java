package dlm.boot;

import static dlm.client.Server.until;
import static org.assertj.core.api.Assertions.assertThat;
import static org.springframework.test.util.ReflectionTestUtils.invokeMethod;

import dlm.client.Dlm;
import dlm.client.Partition;
import dlm.client.WorkerOptions;
import dlm.client.WorkerStatus.State;
import dlm.testing.FakeCluster;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.availability.ApplicationAvailability;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.LivenessState;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

class DlmWorkerTest {
  /** Stands for work with a data source, which the context closes. */
  static final class Outbox implements AutoCloseable {
    final Queue<String> events = new ConcurrentLinkedQueue<>();
    final CountDownLatch stopped = new CountDownLatch(1);
    final CountDownLatch finish = new CountDownLatch(1);

    void send(Partition partition) throws InterruptedException {
      partition.onStop(stopped::countDown);
      events.add("started " + partition.slot().name());
      stopped.await();
      finish.await();
      events.add(partition.isHeld() ? "saved" : "lost");
    }

    @Override
    public void close() {
      events.add("closed");
    }
  }

  @Configuration
  @EnableAutoConfiguration
  static class Workers {
    @Bean
    DlmWorker outboxWorker(Dlm dlm, Outbox outbox) {
      return DlmWorker.dividePool(dlm, "outbox", outbox::send); // or divide(dlm, "outbox", 64, ...)
    }
  }

  private final FakeCluster cluster = new FakeCluster();
  private final Outbox outbox = new Outbox();

  private ApplicationContextRunner application() {
    return Contexts.application(Map.of())
        .withBean(Dlm.class, () -> cluster.client("app"))
        .withBean(Outbox.class, () -> outbox)
        .withUserConfiguration(Workers.class)
        .withPropertyValues(
            "spring.lifecycle.timeout-per-shutdown-phase=1h",
            "management.health.dlm-workers.enabled=true",
            "management.endpoint.health.probes.enabled=true",
            "management.endpoint.health.group.readiness.include=readinessState,dlmWorkers");
  }

  private void defineTenant() {
    cluster.applyInventory("outbox/partitions", List.of(Map.of("name", "acme")));
  }

  private static String health(ApplicationContext context) {
    Object health = invokeMethod(context.getBean("dlmWorkersHealthIndicator"), "health");
    return health.toString();
  }

  @AfterEach
  void closeCluster() {
    outbox.finish.countDown();
    cluster.close();
  }

  @Test
  void aShutdownWaitsForTheWorkBeforeItClosesAnything() {
    cluster.setPool("outbox/partitions", 0);
    application()
        .run(context -> {
          DlmWorker worker = context.getBean(DlmWorker.class);
          until(() -> worker.status().state() == State.STANDING_BY);
          CompletableFuture<Boolean> left = new CompletableFuture<>();
          worker.stop(() -> left.complete(true));
          left.get();
          worker.setOptions(WorkerOptions.DEFAULTS.withGrace(Duration.ofHours(1)));
          worker.start();
          defineTenant();
          until(() -> !outbox.events.isEmpty());
          assertThat(health(context)).isEqualTo("UP {outboxWorker=JOINED}");

          Thread shutdown = Thread.ofPlatform().start(context::close);
          outbox.stopped.await();
          until(() -> cluster.holders("outbox/members").isEmpty());
          assertThat(cluster.holders("outbox/partitions")).containsExactly("app");
          assertThat(worker.status().ready()).isFalse();
          outbox.finish.countDown();
          shutdown.join();
          assertThat(outbox.events).containsExactly("started acme", "saved", "closed");
          assertThat(cluster.holders("outbox/partitions")).isEmpty();
        });
  }

  @Test
  void anOutageFailsTheReadinessButNotTheLiveness() {
    outbox.finish.countDown();
    defineTenant();
    cluster.beginOutage();
    application()
        .run(context -> {
          until(() -> health(context).equals("OUT_OF_SERVICE {outboxWorker=CUT_OFF}"));
          cluster.endOutage();
          until(() -> health(context).equals("UP {outboxWorker=JOINED}"));
          assertThat(context.getBean(ApplicationAvailability.class).getState(LivenessState.class))
              .isNull();
        });
  }

  @Test
  void anErrorThatEndsTheCallBreaksTheLivenessEvenDuringTheStart() {
    application()
        .run(context -> {
          ApplicationAvailability availability = context.getBean(ApplicationAvailability.class);
          until(() -> availability.getState(LivenessState.class) == LivenessState.BROKEN);
          DlmWorker worker = context.getBean(DlmWorker.class);
          assertThat(worker.isRunning()).isFalse();
          assertThat(worker.status().error().orElseThrow()).contains("dlm pools");
          assertThat(health(context)).isEqualTo("OUT_OF_SERVICE {outboxWorker=STOPPED}");

          // The events with which Boot ends a start.
          AvailabilityChangeEvent.publish(context, LivenessState.CORRECT);
          context.publishEvent(
              new ApplicationReadyEvent(new SpringApplication(), new String[0], context, null));
          assertThat(availability.getLivenessState()).isEqualTo(LivenessState.BROKEN);
        });
  }
}
