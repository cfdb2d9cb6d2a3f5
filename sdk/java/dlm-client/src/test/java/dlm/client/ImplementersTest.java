package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Applications implement the interfaces, in decorators and stubs. Those must keep working. */
class ImplementersTest extends ServerTestBase {
  @Test
  void interfacesGainOnlyDefaultMethods() {
    Map<Class<?>, Integer> released =
        Map.of(
            Dlm.class,
            17,
            Dlm.Builder.class,
            11,
            LockRequest.class,
            18,
            Hold.class,
            28,
            FencedLock.class,
            9,
            LeaderObserver.class,
            2);
    released.forEach(
        (type, count) -> assertEquals((long) count, abstractMethods(type), type.getName()));
  }

  @Test
  void defaultMethodsWorkThroughTheAbstractOnes() throws Exception {
    LockRequest decorated = decorate(LockRequest.class, request);
    decorated.runLocked(hold -> assertTaken());
    assertTrue(decorated.callLockedAsync(hold -> rival.checkAsync(name, hold.token())).get());
    FencedLock lock = decorated.asReadWriteLock().writeLock();
    lock.lock();
    assertTaken();
    lock.unlock();
  }

  private static long abstractMethods(Class<?> type) {
    return Arrays.stream(type.getMethods())
        .map(Method::getModifiers)
        .filter(Modifier::isAbstract)
        .count();
  }

  /** Returns an implementation that overrides no default method. */
  private static <T> T decorate(Class<T> type, T delegate) {
    InvocationHandler handler =
        (self, method, arguments) ->
            method.isDefault()
                ? InvocationHandler.invokeDefault(self, method, arguments)
                : method.invoke(delegate, arguments);
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
