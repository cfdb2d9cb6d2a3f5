package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.Hold;
import dlm.client.NotAcquiredException;
import dlm.testing.FakeCluster;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import kotlin.coroutines.Continuation;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.PriorityOrdered;
import org.springframework.http.ResponseEntity;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.scheduling.annotation.Async;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.web.servlet.mvc.method.annotation.SseEmitter;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;
import reactor.core.publisher.Mono;

/** The annotation either takes effect, or fails the start. */
class WithLockStartTest {
  private final ApplicationContextRunner application =
      Bank.application().withBean(FakeCluster.class);

  private static void assertFails(ApplicationContextRunner runner, String why) {
    runner.run(context -> {
      assertThat(context).hasFailed();
      assertThat(NestedExceptionUtils.getMostSpecificCause(context.getStartupFailure()))
          .hasMessageContainingAll("@WithLock", why);
    });
  }

  private static void assertLocks(ApplicationContext context, Runnable call) throws Exception {
    call.run();
    try (Hold rival = context.getBean(FakeCluster.class).client().lock("shop/locks/a").acquire()) {
      assertThatThrownBy(call::run).isInstanceOf(NotAcquiredException.class);
    }
  }

  @Retention(RetentionPolicy.RUNTIME)
  @WithLock(key = "'a'", waitAtMost = "0")
  @interface Locked {}

  static class Private {
    @Locked
    private void run() {}
  }

  static class Final {
    @Locked
    public final void run() {}
  }

  static class Static {
    @Locked
    public static void run() {}
  }

  static class Asynchronous {
    @Locked
    @Async
    public void run() {}
  }

  @Async
  static class AsynchronousClass extends Plain {}

  static class ReturnsFuture {
    @Locked
    public Future<String> run() {
      return null;
    }
  }

  interface ReturnsAnything {
    @Locked
    Object run();
  }

  static class ReturnsStage implements ReturnsAnything {
    @Override
    public CompletableFuture<String> run() {
      return null;
    }
  }

  static class ReturnsMono {
    @Locked
    public Mono<String> run() {
      return null;
    }
  }

  static class ReturnsPublisher {
    @Locked
    public Flow.Publisher<String> run() {
      return null;
    }
  }

  static class Responds<T> {
    @Locked
    public ResponseEntity<? extends T> run() {
      return null;
    }
  }

  static class StreamsResponse extends Responds<StreamingResponseBody> {}

  static class EmitsResponse extends Responds<SseEmitter> {}

  static class SkipsWithResult {
    @WithLock(key = "'a'", skipIfBusy = true)
    public String run() {
      return "";
    }
  }

  static class Suspends {
    @Locked
    public Object run(Continuation<String> continuation) {
      return null;
    }
  }

  static class Initializes implements InitializingBean {
    @Locked
    @Override
    public void afterPropertiesSet() {}
  }

  static class Misspells {
    @WithLock(key = "#di")
    public void run(long id) {}
  }

  static class WaitsBadly {
    @WithLock(key = "'a'", waitAtMost = "${unset}")
    public void run() {}
  }

  interface Job {
    @Locked
    void run();
  }

  interface OtherJob {
    @WithLock(key = "'b'")
    void run();
  }

  static class Ambiguous implements Job, OtherJob {
    @Override
    public void run() {}
  }

  static Stream<Arguments> unguardable() {
    return Stream.of(
        Arguments.of(Private.class, "Private.run: it is private"),
        Arguments.of(Final.class, "it is final"),
        Arguments.of(Static.class, "it is static"),
        Arguments.of(Asynchronous.class, "it is @Async"),
        Arguments.of(AsynchronousClass.class, "it is @Async"),
        Arguments.of(ReturnsFuture.class, "returns a Future"),
        Arguments.of(ReturnsStage.class, "returns a CompletableFuture"),
        Arguments.of(ReturnsMono.class, "returns a Mono"),
        Arguments.of(ReturnsPublisher.class, "returns a Publisher"),
        Arguments.of(StreamsResponse.class, "its response is a StreamingResponseBody"),
        Arguments.of(EmitsResponse.class, "its response is a SseEmitter"),
        Arguments.of(SkipsWithResult.class, "skipIfBusy needs a method without a result"),
        Arguments.of(Suspends.class, "it suspends"),
        Arguments.of(Initializes.class, "lifecycle"),
        Arguments.of(Misspells.class, "#di, which is none of its parameters"),
        Arguments.of(WaitsBadly.class, "waitAtMost"),
        Arguments.of(Ambiguous.class, "another @WithLock"));
  }

  @ParameterizedTest
  @MethodSource("unguardable")
  void aMethodThatCannotBeGuardedFailsTheStart(Class<?> type, String why) {
    assertFails(application.withBean(type), why);
  }

  @Test
  void soDoesOneOfALazyBean() {
    assertFails(
        application.withBean(Final.class, Final::new, bean -> bean.setLazyInit(true)), "final");
  }

  static class Plain {
    @Locked
    public void run() {}
  }

  @Test
  void soDoesAnInitMethod() {
    assertFails(
        application.withBean(Plain.class, Plain::new, bean -> bean.setInitMethodName("run")),
        "lifecycle");
  }

  @Test
  void soDoesTheLackOfARegistry() {
    String why = "needs one DlmLockRegistry";
    assertFails(application.withBean(Plain.class).withBean(DefaultLockRegistry.class), why);
    assertFails(
        application
            .withBean(Plain.class, Plain::new, bean -> bean.setLazyInit(true))
            .withPropertyValues("dlm.keys.enabled=false"),
        why);
  }

  static class Early implements BeanPostProcessor, PriorityOrdered {
    @Override
    public int getOrder() {
      return 0;
    }
  }

  @Configuration(proxyBeanMethods = false)
  static class NeedsItEarly {
    @Bean
    static Early early(Plain plain) {
      return new Early();
    }
  }

  @Test
  void soDoesABeanThatThePostProcessorWouldMiss() {
    assertFails(
        application.withUserConfiguration(NeedsItEarly.class).withBean(Plain.class),
        "a post-processor depends on this bean");
  }

  static class Unannotated {
    public void run() {}
  }

  /** Its method comes from a class that knows nothing of the interface. */
  static class Inherits extends Unannotated implements Job {}

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void anInterfacesAnnotationAppliesWithEitherProxy(boolean classes) {
    application
        .withPropertyValues("spring.aop.proxy-target-class=" + classes)
        .withBean(Inherits.class)
        .run(context -> {
          Job job = context.getBean(Job.class);
          assertThat(AopUtils.isCglibProxy(job)).isEqualTo(classes);
          assertLocks(context, job::run);
        });
  }

  static class Hides extends Inherits {
    @Locked
    public void other() {}
  }

  @Test
  void aMethodThatAJdkProxyHidesFailsTheStart() {
    assertFails(
        application.withPropertyValues("spring.aop.proxy-target-class=false").withBean(Hides.class),
        "Hides.other");
  }

  @Configuration(proxyBeanMethods = false)
  static class Scoped {
    @Bean
    @Scope(scopeName = "prototype", proxyMode = ScopedProxyMode.TARGET_CLASS)
    Plain plain() {
      return new Plain();
    }
  }

  @Test
  void aScopedBeanIsGuarded() {
    application
        .withUserConfiguration(Scoped.class)
        .run(context -> assertLocks(context, context.getBean(Plain.class)::run));
  }

  @Test
  void aProxyThatAnotherLibraryImplementsFailsTheStart() {
    ProxyFactory repository = new ProxyFactory(new Object());
    repository.addInterface(Job.class);
    assertFails(
        application.withBean(Job.class, () -> (Job) repository.getProxy()), "another library");
  }

  static class WrapsLater implements BeanPostProcessor {
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      if (!(bean instanceof Job)) {
        return bean;
      }
      ProxyFactory outer = new ProxyFactory(bean);
      outer.addAdvice(new TransactionInterceptor());
      return outer.getProxy();
    }
  }

  @Test
  void aTransactionInAnOuterProxyFailsTheStart() {
    assertFails(application.withBean(WrapsLater.class).withBean(Inherits.class), "another proxy");
  }

  static class RespondsWithAnything {
    @Locked
    public ResponseEntity<?> export(Object body) {
      return ResponseEntity.ok(body);
    }
  }

  @Test
  void aStreamedBodyThatTheDeclarationHidesFailsTheCall() {
    application
        .withBean(RespondsWithAnything.class)
        .run(context -> {
          var controller = context.getBean(RespondsWithAnything.class);
          StreamingResponseBody streamed = _ -> {};
          assertThatThrownBy(() -> controller.export(streamed))
              .hasMessageContainingAll("RespondsWithAnything.export", "streamed");
          assertLocks(context, () -> controller.export("rows"));
        });
  }
}
