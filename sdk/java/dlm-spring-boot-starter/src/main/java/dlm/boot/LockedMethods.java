package dlm.boot;

import static java.util.Objects.requireNonNull;
import static java.util.stream.Collectors.toMap;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringValueResolver;

/** Finds and checks the methods with {@link WithLock}, once for each class. */
final class LockedMethods {
  private final StringValueResolver placeholders;
  private final Map<Class<?>, Map<Method, Method>> declarations = new ConcurrentHashMap<>();
  private final Map<Class<?>, Map<Method, LockedMethod>> checked = new ConcurrentHashMap<>();

  LockedMethods(StringValueResolver placeholders) {
    this.placeholders = placeholders;
  }

  // These two check nothing, because an AOT build calls them before placeholders have values.

  boolean hasAny(Class<?> type) {
    return !declarationsOf(type).isEmpty();
  }

  boolean includes(Class<?> type, Method called) {
    return declarationsOf(type).containsKey(specific(called, type));
  }

  /** Returns those of a class, or throws if one cannot be guarded. */
  Collection<LockedMethod> of(Class<?> type) {
    return checked.computeIfAbsent(ClassUtils.getUserClass(type), this::check).values();
  }

  LockedMethod get(Class<?> type, Method called) {
    Class<?> own = ClassUtils.getUserClass(type);
    return requireNonNull(checked.computeIfAbsent(own, this::check).get(specific(called, own)));
  }

  static Method specific(Method method, Class<?> type) {
    return AopUtils.getMostSpecificMethod(method, ClassUtils.getUserClass(type));
  }

  private Map<Method, LockedMethod> check(Class<?> type) {
    Map<Method, LockedMethod> found = new LinkedHashMap<>();
    declarationsOf(type)
        .forEach((method, declaration) ->
            found.put(method, LockedMethod.of(type, method, declaration, placeholders)));
    return found;
  }

  /** Maps each locked method to the declaration that has its annotation. */
  private Map<Method, Method> declarationsOf(Class<?> type) {
    return declarations.computeIfAbsent(
        ClassUtils.getUserClass(type),
        own ->
            annotatedIn(own)
                .collect(
                    toMap(each -> specific(each, own), each -> each, LockedMethods::overriding)));
  }

  private static Method overriding(Method first, Method second) {
    if (first.getDeclaringClass().isAssignableFrom(second.getDeclaringClass())) {
      return second;
    }
    if (second.getDeclaringClass().isAssignableFrom(first.getDeclaringClass())
        || annotationOf(first).equals(annotationOf(second))) {
      return first;
    }
    throw LockedMethod.cannotGuard(
        ClassUtils.getQualifiedMethodName(first),
        "it also has another @WithLock in " + second.getDeclaringClass().getName());
  }

  /**
   * Returns the annotated declarations in a class and its supertypes. Spring's own search starts at
   * a method, and so misses an interface that only a subclass of the method's class implements.
   */
  static Stream<Method> annotatedIn(Class<?> type) {
    return supertypes(type)
        .filter(each -> AnnotationUtils.isCandidateClass(each, WithLock.class))
        .flatMap(LockedMethods::declaredMethods)
        .filter(method -> !method.isSynthetic() && annotationOf(method).isPresent());
  }

  private static Stream<Method> declaredMethods(Class<?> type) {
    try {
      return Arrays.stream(type.getDeclaredMethods());
    } catch (NoClassDefFoundError e) {
      // A library's class with an absent, optional dependency. Spring itself refuses to create a
      // bean of such a class, so this is one that is never used, or the product of a factory.
      return Stream.empty();
    }
  }

  static Optional<WithLock> annotationOf(Method declaration) {
    return Optional.ofNullable(
        AnnotatedElementUtils.getMergedAnnotation(declaration, WithLock.class));
  }

  /** Returns a type and all that it extends or implements, beginning with itself. */
  static Stream<Class<?>> supertypes(Class<?> type) {
    Stream<Class<?>> direct =
        Stream.concat(Stream.ofNullable(type.getSuperclass()), Arrays.stream(type.getInterfaces()));
    return Stream.concat(Stream.of(type), direct.flatMap(LockedMethods::supertypes)).distinct();
  }
}
