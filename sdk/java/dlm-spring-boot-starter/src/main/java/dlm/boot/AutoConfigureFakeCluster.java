package dlm.boot;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;

/**
 * Gives a test, a test slice or a configuration the starter's beans on a {@code FakeCluster}, which
 * is a bean too. It needs {@code dlm-testing} and {@code spring-test}.
 *
 * <p>Every client that is built during the creation of a bean becomes a client of the fake. A bean
 * that is a real client all the same fails the start. Building a client at another time logs a
 * warning.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
@ImportAutoConfiguration({FakeClusterAutoConfiguration.class, DlmAutoConfiguration.class})
public @interface AutoConfigureFakeCluster {}
