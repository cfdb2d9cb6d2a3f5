package dlm.boot;

import java.util.Comparator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.expression.Operation;
import org.springframework.expression.OperatorOverloader;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.support.StandardEvaluationContext;

/**
 * Makes a null in a concatenation throw. SpEL would write it as "null", and has no hook for that.
 *
 * <p>So {@code a + b} is rewritten as {@code a * #guard + #guard * b}. A multiplication binds more
 * tightly, and SpEL leaves one with an unknown operand to this class, which returns the other
 * operand. Each operand is thus still evaluated once, and only in the branch that is taken.
 */
final class NullGuard implements OperatorOverloader {
  private static final NullGuard GUARD = new NullGuard();
  private static final String VARIABLE = "dlm$guard";

  private NullGuard() {}

  /** Returns the source of the guarded expression. */
  static String rewrite(SpelExpression expression) {
    StringBuilder source = new StringBuilder(expression.getExpressionString());
    additionsIn(expression.getAST())
        .map(SpelNode::getStartPosition) // that of the operator
        .sorted(Comparator.reverseOrder())
        .forEach(at -> source.replace(at, at + 1, " * #" + VARIABLE + " + #" + VARIABLE + " * "));
    return source.toString();
  }

  private static Stream<SpelNode> additionsIn(SpelNode node) {
    Stream<SpelNode> below =
        IntStream.range(0, node.getChildCount())
            .mapToObj(node::getChild)
            .flatMap(NullGuard::additionsIn);
    boolean adds = node instanceof OpPlus && node.getChildCount() == 2;
    return adds ? Stream.concat(Stream.of(node), below) : below;
  }

  static void install(StandardEvaluationContext context) {
    context.setVariable(VARIABLE, GUARD);
    context.setOperatorOverloader(GUARD);
  }

  @Override
  public boolean overridesOperation(
      Operation operation, @Nullable Object left, @Nullable Object right) {
    return left instanceof NullGuard || right instanceof NullGuard;
  }

  @Override
  public Object operate(Operation operation, @Nullable Object left, @Nullable Object right) {
    Object operand = left instanceof NullGuard ? right : left;
    if (operand == null) {
      throw KeyText.nullPart();
    }
    return operand;
  }
}
