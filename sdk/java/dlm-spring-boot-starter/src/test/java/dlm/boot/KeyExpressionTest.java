package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.lang.reflect.Method;
import java.time.DayOfWeek;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.util.ClassUtils;

class KeyExpressionTest {
  public record Order(String customer) {}

  public void sample(Object a, Object b) {}

  private static KeyExpression parse(String key) {
    Method method =
        ClassUtils.getMethod(KeyExpressionTest.class, "sample", Object.class, Object.class);
    return new KeyExpression(key, method, "Sample.method");
  }

  private static List<String> keys(String key, Object a, Object b) {
    return parse(key).evaluate(new Object[] {a, b});
  }

  private static void assertUnusable(String key, Object a, String why) {
    assertThatIllegalArgumentException()
        .as(key)
        .isThrownBy(() -> keys(key, a, "b"))
        .withMessageContainingAll(key, "Sample.method", why);
  }

  @Test
  void valuesBecomeText() {
    UUID id = UUID.randomUUID();
    assertThat(keys("#a", 7L, null)).containsExactly("7");
    assertThat(keys("#p0 + '/' + #a1", id, DayOfWeek.MONDAY)).containsExactly(id + "/MONDAY");
    assertThat(keys("'c/' + #a.customer", new Order("x"), null)).containsExactly("c/x");
    assertThat(keys("'c/' + (#a ?: 'none')", null, null)).containsExactly("c/none");
    assertThat(keys("#a == null ? 'all' : #a", null, null)).containsExactly("all");
    assertThat(keys("'c/' + T(Math).min(#a, #b)", 3L, 2L)).containsExactly("c/2");
    assertThat(keys(" 'a+'+(#a+-#b*2)+'/'+#a%4+ +1", 7, 2)).containsExactly("a+3/31");
    assertThat(keys("#a == null ? 'all' : 'c/' + #a", null, null)).containsExactly("all");
    assertThat(keys("'%s/%d'.formatted(#a, #b)", "x", 2)).containsExactly("x/2");
    assertThat(keys("#a.!['c/' + #this]", List.of(2, 1, 2), null)).containsExactly("c/2", "c/1");
    assertThat(keys("#a.![customer]", List.of(new Order("x")), null)).containsExactly("x");
    assertThat(keys("#a", new long[] {1, 2}, null)).containsExactly("1", "2");
    assertThat(keys("'c/' + #a", "null", null)).containsExactly("c/null");
  }

  @ParameterizedTest
  @ValueSource(strings = {"#b", "1 + 1", "#{1 + 1}", "${user.home}", "' + #b + '"})
  void valuesAreNeverEvaluated(String data) {
    assertThat(keys("#a", data, "b")).containsExactly(data);
    assertThat(keys("'c/' + #a", data, "b")).containsExactly("c/" + data);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "#a",
        "'c/' + #a",
        "#a + '/c'",
        "#b + #a + #b",
        "'c/' + #a?.customer",
        "#a.customer",
        "{#b, #a}",
        "{#b, 'c/' + #a}",
        "'c/'.concat(#a)",
        "'c/%s'.formatted(#a)",
        "T(String).format('%s/%s', #b, #a)",
        "T(String).valueOf(#a)",
        "T(String).join('/', {#b, #a})"
      })
  void aNullAnywhereThrows(String key) {
    assertUnusable(key, null, "null");
  }

  @Test
  void soDoesANullInsideAValue() {
    assertUnusable("'c/' + #a.customer", new Order(null), "null");
    assertUnusable("'c/' + #a['missing']", Map.of(), "null");
    assertUnusable("#a.!['c/' + #this]", Arrays.asList(1, null), "null");
  }

  @Test
  void soDoesAValueThatItsTextDoesNotIdentify() {
    for (Object value : List.of(new Object(), Optional.empty(), List.of(1), new int[] {1})) {
      assertUnusable("'c/' + #a", value, "does not identify");
    }
    assertUnusable("#a", new Object(), "does not identify");
    assertUnusable("#a", List.of(), "empty");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "'a",
        "account",
        "account/1",
        "'a' + id",
        "#c",
        "#p2",
        "#c ?: 'a'",
        "#this",
        "#root.a",
        "@bean.key(#a)",
        "key()",
        "#a.concat(b)",
        "#{#a}",
        "${key}"
      })
  void aKeyThatNoCallCouldUseIsRefusedAtOnce(String key) {
    assertThatIllegalArgumentException().isThrownBy(() -> parse(key));
  }

  @Test
  void missingParameterNamesAreExplained() {
    Method withoutNames = ClassUtils.getMethod(String.class, "concat", String.class);
    assertThatIllegalArgumentException()
        .isThrownBy(() -> new KeyExpression("#str", withoutNames, ""))
        .withMessageContaining("-parameters");
    assertThat(new KeyExpression("#p0", withoutNames, "").evaluate(new Object[] {"a"}))
        .containsExactly("a");
  }
}
