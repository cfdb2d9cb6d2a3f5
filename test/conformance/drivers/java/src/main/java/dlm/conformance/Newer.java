package dlm.conformance;

import java.lang.reflect.Method;
import java.util.Arrays;

/** Calls methods by name, so that the drivers also build with releases that lack them. */
final class Newer {
  private Newer() {}

  static <T> Object call(Class<T> type, T target, String name, Object... arguments) {
    Method method =
        Arrays.stream(type.getMethods())
            .filter(m -> m.getName().equals(name))
            .findAny()
            .orElseThrow();
    try {
      return method.invoke(target, arguments);
    } catch (ReflectiveOperationException e) {
      throw e.getCause() instanceof RuntimeException thrown ? thrown : new IllegalStateException(e);
    }
  }
}
