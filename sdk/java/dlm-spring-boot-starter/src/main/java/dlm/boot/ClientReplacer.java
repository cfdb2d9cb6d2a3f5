package dlm.boot;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import dlm.testing.internal.ClientSource;
import java.lang.StackWalker.StackFrame;
import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.InstantiationAwareBeanPostProcessor;

/**
 * Makes {@code Dlm.Builder} return clients of the fake while a context creates its beans. Replacing
 * the {@link Dlm} beans instead would drop decorators and mocks, and miss a client in another bean.
 */
final class ClientReplacer implements BeanFactoryPostProcessor, DisposableBean {
  private Runnable uninstall = () -> {};

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    FakeClientConfiguration.requireTest(beans.getBeanClassLoader());
    for (String name : beans.getSingletonNames()) {
      rejectRealClient(beans.getSingleton(name), name);
    }
    Watcher watcher = new Watcher(beans);
    beans.addBeanPostProcessor(watcher);
    uninstall = ClientSource.install(watcher::substitute);
  }

  @Override
  public void destroy() {
    uninstall.run();
  }

  private static void rejectRealClient(@Nullable Object bean, String name) {
    if (bean != null && ClientSource.isRealClient(bean)) {
      throw new IllegalStateException(
          "the bean \""
              + name
              + "\" would lock in a real cluster. Build the client in its @Bean method,"
              + " so that @AutoConfigureFakeCluster can replace it");
    }
  }

  /** Finds a class that the bean's code initializes, but not one that has started the context. */
  private static Optional<String> initializer(Stream<StackFrame> stack) {
    return stack
        .takeWhile(frame -> !frame.getClassName().startsWith("org.springframework.beans.factory."))
        .filter(frame -> frame.getMethodName().equals("<clinit>"))
        .map(StackFrame::getClassName)
        .findFirst();
  }

  private static void warn(String initializedClass) {
    System.getLogger("dlm")
        .log(
            Level.WARNING,
            "the static initializer of "
                + initializedClass
                + " builds a client, which stays in this context's fake during all later tests,"
                + " even those with another fake or a real cluster. Build the client in a @Bean"
                + " method, so that each context gets its own");
  }

  /** Tells the threads apart, because a parallel test may build a client for real servers. */
  private static final class Watcher implements InstantiationAwareBeanPostProcessor {
    private final ConfigurableListableBeanFactory beans;

    /** The last bean that the thread began outside any other. Its creation may have ended. */
    @SuppressWarnings("ThreadLocalUsage") // each context needs its own
    private final ThreadLocal<String> outermost = new ThreadLocal<>();

    Watcher(ConfigurableListableBeanFactory beans) {
      this.beans = beans;
    }

    @Override
    public @Nullable Object postProcessBeforeInstantiation(Class<?> type, String name) {
      if (!createsOutermost()) {
        outermost.set(name);
      }
      return null;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      rejectRealClient(bean, name);
      return bean;
    }

    Optional<Dlm> substitute(@Nullable String label) {
      if (!createsOutermost() && !createsScopedBean()) {
        return Optional.empty();
      }
      StackWalker.getInstance().walk(ClientReplacer::initializer).ifPresent(ClientReplacer::warn);
      FakeCluster cluster = beans.getBean(FakeCluster.class);
      return Optional.of(label == null ? cluster.client() : cluster.client(label));
    }

    private boolean createsOutermost() {
      String name = outermost.get();
      return name != null && beans.isCurrentlyInCreation(name);
    }

    /** Spring announces only the first instance of such a bean, but tracks each by its thread. */
    private boolean createsScopedBean() {
      return Arrays.stream(beans.getBeanDefinitionNames())
          .filter(beans::isCurrentlyInCreation)
          .anyMatch(name -> !beans.getMergedBeanDefinition(name).isSingleton());
    }
  }
}
