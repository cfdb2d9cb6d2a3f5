package dlm.boot;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.aot.hint.annotation.Reflective;

/**
 * Takes a lock of the {@link dlm.spring.DlmLockRegistry} around a bean's method, and outside its
 * transaction. It needs {@code spring-integration-core}, and works on interfaces too.
 *
 * <pre>
 * &#64;WithLock(key = "'account/' + #id", waitAtMost = "5s")
 * &#64;Transactional
 * public void withdraw(long id, long amount) { ... }
 * </pre>
 *
 * <p><b>A call through {@code this} bypasses the annotation</b>, as it does {@code @Transactional}.
 *
 * <p>The lock is that of {@code registry.obtain(key)}, so it excludes {@code executeLocked}, is
 * reentrant, and gives the method its token through {@code registry.obtain(key).hold()}. A busy
 * lock throws {@link dlm.client.NotAcquiredException}. An interrupted wait throws {@link
 * InterruptedException} if the method declares it, and otherwise {@link dlm.client.DlmException}
 * with the interrupt set.
 *
 * <h2>Transactions</h2>
 *
 * <p>The lock is taken directly before the transaction begins, whatever the order of that advisor,
 * so a waiter holds no database connection. If the method joins a caller's transaction, that keeps
 * the lock until it has completed.
 *
 * <p>The call throws {@link IllegalStateException}, before the method runs, if the caller's
 * persistence context has entities or its transaction is above {@code READ COMMITTED}. {@link
 * dlm.spring.DlmLockRegistry} has the rule, and {@link #allowStaleReads} switches it off.
 *
 * <ul>
 *   <li>A loss before the commit rolls the transaction back, with {@link
 *       dlm.client.LockLostException}.
 *   <li>A loss that shows only afterwards throws {@link dlm.spring.LockLostAfterCommitException}.
 *       In a caller's transaction it is logged, because the method has returned by then.
 *   <li>Without a transaction nothing can be rolled back, so a loss while the method runs throws
 *       that exception too. A transaction that begins inside the method does not know the lock,
 *       unless it enters it again.
 *   <li>If the method has thrown, a loss that shows at the release is a suppressed exception.
 *       Without a transaction around the method, or if the commit's outcome is unknown, that is a
 *       plain {@link dlm.client.DlmException}, because the work may or may not be committed.
 * </ul>
 *
 * <h2>What fails the start</h2>
 *
 * <ul>
 *   <li>A method that no proxy can intercept: a private, final or static one, a package-private one
 *       of another package, one that a JDK proxy does not expose, and a lifecycle callback.
 *   <li>A method whose work outlasts its return: one with {@code @Async}, a suspending one, and one
 *       that returns a future, a publisher or an asynchronous result of Spring MVC, also as the
 *       body of a {@code ResponseEntity}. If only the result shows such a body, the call throws.
 *   <li>{@link #skipIfBusy} on a method with a result.
 *   <li>A key or a wait that is malformed, or a key that names no parameter of the method.
 *   <li>A bean whose transactions begin in another proxy, such as a Spring Data repository.
 *   <li>A context without a {@code DlmLockRegistry} or without the starter's auto-configuration. A
 *       test slice gets both from {@link AutoConfigureFakeCluster}.
 * </ul>
 */
@Documented
@Reflective
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
public @interface WithLock {
  /**
   * A SpEL expression for the key. It names parameters as {@code #id}, which needs the compiler's
   * {@code -parameters}, or by position as {@code #p0}. Their values are data, and are never
   * evaluated.
   *
   * <p>A collection or an array, such as {@code {'account/' + #from, 'account/' + #to}} or {@code
   * #ids.!['account/' + #this]}, takes up to 256 keys together, so their order cannot cause a
   * deadlock. A thread that holds only some of them gets an {@link IllegalStateException}.
   *
   * <p>The call throws {@link IllegalArgumentException} if the collection is empty, or if a key, a
   * part of a concatenation or an argument of a method is null. Give a default with {@code ?:}. It
   * also throws for a value whose text does not identify it: an object without its own {@code
   * toString}, an {@code Optional}, or a collection inside a key. An enum counts as its name.
   */
  String key();

  /**
   * How long to wait for a busy lock, such as {@code 500ms} or {@code ${shop.wait}}. A number
   * without a unit is in seconds, and zero only tries. Default: 10 seconds, or zero with {@link
   * #skipIfBusy}.
   */
  String waitAtMost() default "";

  /**
   * Whether to return quietly, without running the method, if the lock stays busy. The method must
   * have no result. An outage or a denial still throws.
   */
  boolean skipIfBusy() default false;

  /**
   * Whether to take the lock although the caller's transaction or persistence context could serve
   * data from before it. Set it only if the method uses no such data.
   */
  boolean allowStaleReads() default false;
}
