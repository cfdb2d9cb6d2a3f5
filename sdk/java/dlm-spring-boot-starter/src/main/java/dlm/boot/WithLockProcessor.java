package dlm.boot;

import static dlm.boot.LockedMethod.cannotGuard;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AbstractBeanFactoryAwareAdvisingPostProcessor;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.StaticMethodMatcherPointcut;
import org.springframework.beans.BeansException;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.AbstractBeanDefinition;

/**
 * Applies {@link WithLock}, or fails the start.
 *
 * <p>No order of an advisor bean could precede every order that an application may give to its
 * transactions. So this class edits the finished proxy: the lock goes directly before the
 * transaction's advisor, and a second advisor, which the superclass adds, after it.
 */
@SuppressWarnings("serial") // never serialized, like Spring's own post-processors
final class WithLockProcessor extends AbstractBeanFactoryAwareAdvisingPostProcessor
    implements SmartInitializingSingleton {
  private final ConfigurableListableBeanFactory beans;
  private final LockedMethods methods;
  private final LockInterceptor interceptor;
  private final Advisor lock;
  private final Advisor insideTransaction;
  private final Set<String> guardedBeans = ConcurrentHashMap.newKeySet();

  WithLockProcessor(ConfigurableListableBeanFactory beans, boolean proxiesClasses) {
    this.beans = beans;
    methods = new LockedMethods(beans::resolveEmbeddedValue);
    interceptor = new LockInterceptor(methods, beans, beans.getBeanClassLoader());
    Pointcut annotated =
        new StaticMethodMatcherPointcut() {
          @Override
          public boolean matches(Method method, Class<?> type) {
            return methods.includes(type, method);
          }
        };
    lock = new DefaultPointcutAdvisor(annotated, interceptor);
    insideTransaction = new DefaultPointcutAdvisor(annotated, LockInterceptor.INSIDE_TRANSACTION);
    advisor = insideTransaction;
    setProxyTargetClass(proxiesClasses);
    // After the transaction's proxy exists, and before listeners and schedulers take the bean.
    setOrder(LOWEST_PRECEDENCE - 100);
  }

  @Override
  protected boolean isEligible(Class<?> type) {
    return methods.hasAny(type);
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof ScopedObject || !(isEligible(bean.getClass()) || hasEligibleTarget(bean))) {
      return bean; // the target of a scoped proxy is a bean of its own
    }
    Collection<LockedMethod> locked = methods.of(AopProxyUtils.ultimateTargetClass(bean));
    requireNoLifecycleCallback(locked, name);
    Object guarded = hasLock(bean) ? bean : addAdvisors(bean, name, locked);
    requireExposed(locked, guarded);
    requireNoOtherTransactionProxy(guarded, name);
    guardedBeans.add(name);
    return guarded;
  }

  private boolean hasEligibleTarget(Object bean) {
    return AopUtils.isAopProxy(bean) && isEligible(AopProxyUtils.ultimateTargetClass(bean));
  }

  private boolean hasLock(Object bean) {
    return LockProxies.around(bean).stream().anyMatch(proxy -> proxy.indexOf(lock) >= 0);
  }

  private Object addAdvisors(Object bean, String name, Collection<LockedMethod> locked) {
    boolean editable = bean instanceof Advised proxy && !proxy.isFrozen();
    if (locked.isEmpty() || (AopUtils.isAopProxy(bean) && !editable)) {
      throw cannotGuard(
          describe(name), "another library implements or seals it. Annotate a bean that calls it");
    }
    Object result = super.postProcessAfterInitialization(bean, name);
    if (!(result instanceof Advised proxy) || proxy.indexOf(insideTransaction) < 0) {
      throw cannotGuard(describe(name), "Spring creates no proxy for it");
    }
    int transaction = LockProxies.indexOfTransaction(proxy);
    proxy.addAdvisor(transaction >= 0 ? transaction : proxy.indexOf(insideTransaction), lock);
    return result;
  }

  private void requireNoLifecycleCallback(Collection<LockedMethod> locked, String name) {
    if (beans.containsBeanDefinition(name)
        && beans.getMergedBeanDefinition(name) instanceof AbstractBeanDefinition definition) {
      List<String> callbacks =
          Stream.of(definition.getInitMethodNames(), definition.getDestroyMethodNames())
              .flatMap(names -> names == null ? Stream.empty() : Arrays.stream(names))
              .toList();
      for (LockedMethod each : locked) {
        if (each.method().getParameterCount() == 0 && callbacks.contains(each.method().getName())) {
          throw cannotGuard(each.name(), LockedMethod.LIFECYCLE);
        }
      }
    }
  }

  private static void requireExposed(Collection<LockedMethod> locked, Object proxy) {
    if (!AopUtils.isJdkDynamicProxy(proxy)) {
      return;
    }
    Class<?> type = AopProxyUtils.ultimateTargetClass(proxy);
    List<Method> exposed =
        Arrays.stream(proxy.getClass().getInterfaces())
            .flatMap(each -> Arrays.stream(each.getMethods()))
            .map(method -> LockedMethods.specific(method, type))
            .toList();
    for (LockedMethod each : locked) {
      if (!exposed.contains(each.method())) {
        throw cannotGuard(each.name(), "the bean has a JDK proxy, and no interface has the method");
      }
    }
  }

  private void requireNoOtherTransactionProxy(Object bean, String name) {
    for (Advised proxy : LockProxies.around(bean)) {
      int transaction = LockProxies.indexOfTransaction(proxy);
      int locking = proxy.indexOf(lock);
      if (transaction >= 0 && (locking < 0 || locking > transaction)) {
        throw cannotGuard(
            describe(name), "its transactions begin in another proxy than that of its lock");
      }
    }
  }

  /** Checks the beans that are created only later, and those that were wrapped again. */
  @Override
  public void afterSingletonsInstantiated() {
    boolean used = !guardedBeans.isEmpty();
    for (String name : beans.getBeanDefinitionNames()) {
      if (!beans.containsSingleton(name) && !beans.getBeanDefinition(name).isAbstract()) {
        used |= checkLaterBean(name);
      } else if (guardedBeans.contains(name)) {
        requireNoOtherTransactionProxy(beans.getBean(name), name);
      }
    }
    if (used) {
      interceptor.requireRegistry();
    }
  }

  private boolean checkLaterBean(String name) {
    Class<?> type;
    try {
      type = beans.getType(name, /* allowFactoryBeanInit= */ false);
    } catch (BeansException unloadable) {
      return false; // it may never be used, and is checked if it is created
    }
    return type != null && !Proxy.isProxyClass(type) && !methods.of(type).isEmpty();
  }

  private static String describe(String beanName) {
    return "the bean \"" + beanName + "\"";
  }
}
