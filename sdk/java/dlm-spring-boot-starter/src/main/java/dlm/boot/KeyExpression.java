package dlm.boot;

import java.lang.reflect.Method;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.expression.ExpressionException;
import org.springframework.expression.MethodResolver;
import org.springframework.expression.PropertyAccessor;
import org.springframework.expression.spel.SpelCompilerMode;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.SpelParserConfiguration;
import org.springframework.expression.spel.ast.BeanReference;
import org.springframework.expression.spel.ast.CompoundExpression;
import org.springframework.expression.spel.ast.MethodReference;
import org.springframework.expression.spel.ast.Projection;
import org.springframework.expression.spel.ast.PropertyOrFieldReference;
import org.springframework.expression.spel.ast.Selection;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.expression.spel.support.ReflectiveMethodResolver;
import org.springframework.expression.spel.support.ReflectivePropertyAccessor;
import org.springframework.expression.spel.support.StandardEvaluationContext;
import org.springframework.expression.spel.support.StandardTypeLocator;
import org.springframework.util.CollectionUtils;

/** The {@link WithLock#key} of one method. */
final class KeyExpression {
  /** A compiled expression would concatenate without {@link KeyText}. */
  private static final SpelExpressionParser PARSER =
      new SpelExpressionParser(new SpelParserConfiguration(SpelCompilerMode.OFF, null));

  private final SpelExpression expression;
  private final String source;
  private final String methodName;
  private final Map<String, Integer> positions = new HashMap<>();
  private final boolean hasNames;

  // These cache their reflection.
  private final PropertyAccessor properties = new ReflectivePropertyAccessor();
  private final MethodResolver methods = new ReflectiveMethodResolver();
  private final StandardTypeLocator types;

  /** Throws IllegalArgumentException for an expression that no call could evaluate. */
  KeyExpression(String source, Method method, String methodName) {
    this.source = source;
    this.methodName = methodName;
    types = new StandardTypeLocator(method.getDeclaringClass().getClassLoader());
    for (int i = 0; i < method.getParameterCount(); i++) {
      positions.put("p" + i, i);
      positions.put("a" + i, i);
    }
    String[] names = new DefaultParameterNameDiscoverer().getParameterNames(method);
    hasNames = names != null || method.getParameterCount() == 0;
    for (int i = 0; names != null && i < names.length; i++) {
      positions.put(names[i], i);
    }
    SpelExpression written = parse(source);
    check(written.getAST(), /* hasTarget= */ false, /* inLoop= */ false);
    expression = parse(NullGuard.rewrite(written));
  }

  private static SpelExpression parse(String source) {
    try {
      return PARSER.parseRaw(source);
    } catch (ExpressionException | IllegalArgumentException e) {
      throw new IllegalArgumentException("its key is malformed: " + e.getMessage(), e);
    }
  }

  /** SpEL takes an unknown variable for null, which {@code ?:} would hide. */
  private void check(SpelNode node, boolean hasTarget, boolean inLoop) {
    String text = node.toStringAST();
    if (node instanceof VariableReference && !(inLoop && text.equals("#this"))) {
      requireParameter(text);
    }
    if (node instanceof BeanReference) {
      throw new IllegalArgumentException("its key cannot use the bean " + text);
    }
    boolean needsTarget =
        node instanceof PropertyOrFieldReference || node instanceof MethodReference;
    if (needsTarget && !hasTarget && !inLoop) {
      throw new IllegalArgumentException(
          "its key has the bare word " + text + ". Put text in single quotes, and # before a name");
    }
    boolean loops = inLoop || node instanceof Projection || node instanceof Selection;
    for (int i = 0; i < node.getChildCount(); i++) {
      check(node.getChild(i), node instanceof CompoundExpression && i > 0, loops);
    }
  }

  private void requireParameter(String variable) {
    if (!positions.containsKey(variable.substring(1))) {
      String advice =
          hasNames
              ? ", which is none of its parameters"
              : ", but its parameters have no names. Compile with -parameters, or write #p0";
      throw new IllegalArgumentException("its key uses " + variable + advice);
    }
  }

  /** Returns at least one key, and each only once. */
  List<String> evaluate(@Nullable Object[] arguments) {
    try {
      Object value = expression.getValue(contextWith(arguments));
      if (value != null && value.getClass().isArray()) {
        value = CollectionUtils.arrayToList(value);
      }
      if (!(value instanceof Collection<?> keys)) {
        return List.of(KeyText.of(value));
      }
      if (keys.isEmpty()) {
        throw new IllegalArgumentException("it is an empty collection");
      }
      return keys.stream().map(KeyText::of).distinct().toList();
    } catch (ExpressionException | IllegalArgumentException e) {
      throw new IllegalArgumentException(
          "the key \"%s\" of %s is unusable: %s"
              .formatted(
                  source, methodName, NestedExceptionUtils.getMostSpecificCause(e).getMessage()),
          e);
    }
  }

  private StandardEvaluationContext contextWith(@Nullable Object[] arguments) {
    StandardEvaluationContext context = new StandardEvaluationContext();
    context.setTypeConverter(KeyText.CONVERTER);
    NullGuard.install(context);
    context.setTypeLocator(types);
    context.setPropertyAccessors(List.of(properties));
    context.setMethodResolvers(
        List.of((evaluation, target, name, argumentTypes) -> {
          // The converter does not see a null among variable arguments, as of String.format.
          if (argumentTypes.stream().anyMatch(Objects::isNull)) {
            throw KeyText.nullPart();
          }
          return methods.resolve(evaluation, target, name, argumentTypes);
        }));
    positions.forEach((name, position) -> context.setVariable(name, arguments[position]));
    return context;
  }
}
