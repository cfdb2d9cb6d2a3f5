package dlm.boot;

import dlm.spring.DlmLockRegistry;
import java.lang.System.Logger.Level;
import java.util.stream.Stream;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/**
 * Warns at the start of the refusals that open-in-view causes. A request that only sometimes loads
 * an entity might otherwise first show them in production.
 */
final class OpenInViewWarning implements SmartInitializingSingleton {
  private final ConfigurableListableBeanFactory beans;

  OpenInViewWarning(ConfigurableListableBeanFactory beans) {
    this.beans = beans;
  }

  @Override
  public void afterSingletonsInstantiated() {
    if (hasBean(DlmLockRegistry.class) && isOpenInView()) {
      System.getLogger("dlm")
          .log(
              Level.WARNING,
              "spring.jpa.open-in-view is enabled, so @WithLock and DlmLockRegistry refuse a lock"
                  + " once the request has loaded an entity, even in an earlier locked call. Load"
                  + " entities only under the lock, and then set spring.jpa.open-in-view=false");
    }
  }

  /** Looks for beans, because the property's default also applies without JPA or a web server. */
  private boolean isOpenInView() {
    ClassLoader loader = beans.getBeanClassLoader();
    return Stream.of("OpenEntityManagerInViewInterceptor", "OpenEntityManagerInViewFilter")
        .map(name -> "org.springframework.orm.jpa.support." + name)
        .filter(name -> ClassUtils.isPresent(name, loader))
        .anyMatch(name -> hasBean(ClassUtils.resolveClassName(name, loader)));
  }

  private boolean hasBean(Class<?> type) {
    return beans.getBeanNamesForType(type, false, /* allowEagerInit= */ false).length > 0;
  }
}
