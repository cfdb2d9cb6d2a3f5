package dlm.boot;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;

/** Inspects the proxies around a bean, for {@link WithLockProcessor}. */
final class LockProxies {
  /** By name, because an application may have excluded spring-tx. */
  private static final String TRANSACTION_ADVICE =
      "org.springframework.transaction.interceptor.TransactionAspectSupport";

  private LockProxies() {}

  /** Returns the bean if it is a proxy, and the proxies that it wraps. */
  static List<Advised> around(Object bean) {
    List<Advised> proxies = new ArrayList<>();
    Object each = bean;
    while (each instanceof Advised proxy) {
      proxies.add(proxy);
      each = AopProxyUtils.getSingletonTarget(proxy);
    }
    return proxies;
  }

  /** Returns the index of the first advisor that begins transactions, or -1. */
  static int indexOfTransaction(Advised proxy) {
    List<Advisor> advisors = Arrays.asList(proxy.getAdvisors());
    for (int i = 0; i < advisors.size(); i++) {
      if (LockedMethods.supertypes(advisors.get(i).getAdvice().getClass())
          .anyMatch(type -> type.getName().equals(TRANSACTION_ADVICE))) {
        return i;
      }
    }
    return -1;
  }
}
