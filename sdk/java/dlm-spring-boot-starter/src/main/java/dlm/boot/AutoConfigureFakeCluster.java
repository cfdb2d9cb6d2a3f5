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
 * warning, and that client is real. One that a bean keeps in a static field or a Kotlin {@code
 * object} stays in the first context's fake, also in later tests, and not always with a warning.
 * Make it a bean instead.
 *
 * <p>A slice leaves out the application's configuration classes, so the starter creates its
 * provider and registry after all. Set their namespaces, or disable them.
 *
 * <p>After {@code FakeCluster.lose}, a job's lock is free at once. A server keeps it for {@code
 * lockAtMostFor}, so such a test does not show how soon another copy takes over.
 *
 * <p>Without this annotation, a {@code FakeCluster} bean only adds a primary {@code Dlm} bean. A
 * qualifier or a call of your own bean method then still gets the real client, and a second primary
 * bean fails the start.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
@ImportAutoConfiguration({FakeClusterAutoConfiguration.class, DlmAutoConfiguration.class})
public @interface AutoConfigureFakeCluster {}
