package dlm.boot;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.StringValueResolver;

/**
 * A method of a bean that {@link WithLock} can guard.
 *
 * @param name the class and the method, for messages
 */
record LockedMethod(Method method, String name, KeyExpression key, Duration waitAtMost) {
  static final String LIFECYCLE = "Spring calls a lifecycle callback without the proxy";

  /** By name, because most of them are optional. */
  private static final Set<String> DEFERRED_RESULTS =
      Set.of(
          "java.util.concurrent.Callable",
          "java.util.concurrent.CompletionStage",
          "java.util.concurrent.Flow$Publisher",
          "java.util.concurrent.Future",
          "kotlinx.coroutines.Job",
          "kotlinx.coroutines.flow.Flow",
          "org.reactivestreams.Publisher",
          "org.springframework.web.context.request.async.DeferredResult",
          "org.springframework.web.context.request.async.WebAsyncTask",
          "org.springframework.web.servlet.mvc.method.annotation.ResponseBodyEmitter",
          "org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody");

  /**
   * Checks a method of a bean's class.
   *
   * @param declaration has the annotation: the method itself, or one that it overrides
   */
  static LockedMethod of(
      Class<?> type, Method method, Method declaration, StringValueResolver placeholders) {
    String name = type.getName() + "." + method.getName();
    WithLock annotation = LockedMethods.annotationOf(declaration).orElseThrow();
    try {
      requireInterceptable(type, method);
      requireSynchronous(type, method);
      KeyExpression key = new KeyExpression(annotation.key(), declaration, name);
      return new LockedMethod(method, name, key, waitOf(annotation, placeholders));
    } catch (IllegalArgumentException e) {
      throw cannotGuard(name, String.valueOf(e.getMessage()));
    }
  }

  static IllegalStateException cannotGuard(String what, String why) {
    return new IllegalStateException("@WithLock cannot guard " + what + ": " + why);
  }

  private static void requireInterceptable(Class<?> type, Method method) {
    int modifiers = method.getModifiers();
    int forbidden = modifiers & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL);
    if (forbidden != 0) {
      throw new IllegalArgumentException(
          "it is " + Modifier.toString(forbidden) + ", so no proxy can intercept it");
    }
    boolean packagePrivate = !Modifier.isPublic(modifiers) && !Modifier.isProtected(modifiers);
    if (packagePrivate
        && !method.getDeclaringClass().getPackageName().equals(type.getPackageName())) {
      throw new IllegalArgumentException(
          "it is package-private in another package, so no proxy can intercept it");
    }
    if (AnnotatedElementUtils.isAnnotated(method, "jakarta.annotation.PostConstruct")
        || AnnotatedElementUtils.isAnnotated(method, "jakarta.annotation.PreDestroy")
        || isCallback(type, method, "InitializingBean", "afterPropertiesSet")
        || isCallback(type, method, "DisposableBean", "destroy")) {
      throw new IllegalArgumentException(LIFECYCLE);
    }
  }

  private static boolean isCallback(Class<?> type, Method method, String owner, String name) {
    return method.getName().equals(name)
        && method.getParameterCount() == 0
        && supertypeNames(type).anyMatch(("org.springframework.beans.factory." + owner)::equals);
  }

  private static void requireSynchronous(Class<?> type, Method method) {
    if (AnnotatedElementUtils.hasAnnotation(method, Async.class)
        || AnnotatedElementUtils.hasAnnotation(type, Async.class)) {
      throw outlastsItsReturn("it is @Async");
    }
    if (Arrays.stream(method.getParameterTypes())
        .anyMatch(parameter -> parameter.getName().equals("kotlin.coroutines.Continuation"))) {
      throw outlastsItsReturn("it suspends");
    }
    Class<?> result = method.getReturnType();
    if (supertypeNames(result).anyMatch(DEFERRED_RESULTS::contains)
        || ReactiveAdapterRegistry.getSharedInstance().getAdapter(result) != null) {
      throw outlastsItsReturn("it returns a " + result.getSimpleName());
    }
  }

  private static IllegalArgumentException outlastsItsReturn(String why) {
    return new IllegalArgumentException(
        why + ", so its work can outlast the call. Use Dlm.lock(name).callLockedAsync");
  }

  private static Stream<String> supertypeNames(Class<?> type) {
    return LockedMethods.supertypes(type).map(Class::getName);
  }

  private static Duration waitOf(WithLock annotation, StringValueResolver placeholders) {
    String text = String.valueOf(placeholders.resolveStringValue(annotation.waitAtMost()));
    try {
      Duration wait = DurationStyle.detectAndParse(text, ChronoUnit.SECONDS);
      if (!wait.isNegative()) {
        return wait;
      }
    } catch (IllegalArgumentException malformed) {
      // Reported below.
    }
    throw new IllegalArgumentException(
        "waitAtMost must be a time such as 5s, got \"" + text + "\"");
  }
}
