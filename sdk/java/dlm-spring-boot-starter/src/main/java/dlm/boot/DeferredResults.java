package dlm.boot;

import java.lang.reflect.Method;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.ResolvableType;
import org.springframework.http.HttpEntity;
import org.springframework.util.ClassUtils;

/** Recognizes results whose work runs after the method has returned, and so without its lock. */
final class DeferredResults {
  private static final boolean HAS_SPRING_WEB =
      ClassUtils.isPresent(
          "org.springframework.http.HttpEntity", DeferredResults.class.getClassLoader());

  /** By name, because most of them are optional. */
  private static final Set<String> TYPES =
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

  private DeferredResults() {}

  /** Describes the declared result of a class's method, if that is deferred. */
  static Optional<String> declaredBy(Class<?> type, Method method) {
    Class<?> result = method.getReturnType();
    if (isDeferred(result)) {
      return Optional.of("it returns a " + result.getSimpleName());
    }
    if (!HAS_SPRING_WEB) {
      return Optional.empty();
    }
    ResolvableType entity = ResolvableType.forMethodReturnType(method, type).as(HttpEntity.class);
    Class<?> body = entity.getGeneric(0).toClass();
    return isDeferred(body)
        ? Optional.of("the body of its response is a " + body.getSimpleName())
        : Optional.empty();
  }

  /** Throws for a deferred body that a declaration such as {@code ResponseEntity<?>} has hidden. */
  static void refuseBody(@Nullable Object result, Method method) {
    if (HAS_SPRING_WEB && result instanceof HttpEntity<?> entity) {
      Object body = entity.getBody();
      if (body != null && isDeferred(body.getClass())) {
        throw LockedMethod.cannotGuard(
            ClassUtils.getQualifiedMethodName(method),
            "the body of its response is streamed after the call. Lock inside the body");
      }
    }
  }

  private static boolean isDeferred(Class<?> type) {
    return LockedMethods.supertypes(type).map(Class::getName).anyMatch(TYPES::contains)
        || ReactiveAdapterRegistry.getSharedInstance().getAdapter(type) != null;
  }
}
