package dlm.boot;

import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.support.AbstractBeanFactory;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * Refuses a bean with {@link WithLock} that {@link WithLockProcessor} would miss. It is no
 * auto-configuration, because a test slice or an exclusion can leave those out.
 */
final class WithLockAudit implements ApplicationContextInitializer<ConfigurableApplicationContext> {
  @Override
  public void initialize(ConfigurableApplicationContext context) {
    context.addBeanFactoryPostProcessor(beans -> {
      if (beans instanceof AbstractBeanFactory factory) {
        factory.addBeanPostProcessor(new Check(factory));
      }
    });
  }

  private record Check(AbstractBeanFactory beans) implements BeanPostProcessor {
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      if (beans.getBeanPostProcessors().stream().noneMatch(WithLockProcessor.class::isInstance)
          && LockedMethods.annotatedIn(AopProxyUtils.ultimateTargetClass(bean))
              .findAny()
              .isPresent()) {
        throw LockedMethod.cannotGuard(
            "the bean \"" + name + "\"",
            "the context lacks DlmAutoConfiguration, or a post-processor depends on this bean."
                + " In a test slice, add @AutoConfigureFakeCluster");
      }
      return bean;
    }
  }
}
