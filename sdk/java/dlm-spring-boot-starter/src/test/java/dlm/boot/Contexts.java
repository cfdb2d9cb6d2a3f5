package dlm.boot;

import static org.springframework.test.util.ReflectionTestUtils.invokeMethod;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import net.javacrumbs.shedlock.core.LockConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.env.StandardEnvironment;

/** Starts and inspects small applications, on either version of Spring Boot. */
final class Contexts {
  private Contexts() {}

  /** An application with the starter and both namespaces, in a process with these variables. */
  static ApplicationContextRunner application(Map<String, Object> variables) {
    return unconfigured(variables)
        .withPropertyValues("dlm.jobs.namespace=shop/jobs", "dlm.keys.namespace=shop/locks");
  }

  static ApplicationContextRunner unconfigured(Map<String, Object> variables) {
    return new ApplicationContextRunner(() -> contextWith(variables))
        .withConfiguration(
            AutoConfigurations.of(DlmAutoConfiguration.class, DlmHealthAutoConfiguration.class));
  }

  private static AnnotationConfigApplicationContext contextWith(Map<String, Object> variables) {
    var context = new AnnotationConfigApplicationContext();
    context.setEnvironment(
        new StandardEnvironment() {
          @Override
          public Map<String, Object> getSystemEnvironment() {
            return variables;
          }
        });
    return context;
  }

  /** Uses reflection, because the health types differ between the versions. */
  static String health(ApplicationContext context) {
    Object health = invokeMethod(context.getBean("dlmHealthIndicator"), "health");
    return health.toString();
  }

  static LockConfiguration job(String name) {
    return new LockConfiguration(Instant.now(), name, Duration.ofHours(1), Duration.ZERO);
  }
}
