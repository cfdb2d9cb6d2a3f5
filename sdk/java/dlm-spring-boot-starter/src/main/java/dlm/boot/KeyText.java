package dlm.boot;

import java.util.Collection;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.expression.TypeConverter;
import org.springframework.expression.spel.support.StandardTypeConverter;
import org.springframework.util.ClassUtils;

/** Turns the values in a key into text, also those in a concatenation or a method call. */
final class KeyText implements TypeConverter {
  static final TypeConverter CONVERTER = new KeyText();

  private final TypeConverter standard = new StandardTypeConverter();

  private KeyText() {}

  /** Refuses a value whose text could differ between two calls for the same thing. */
  static String of(@Nullable Object value) {
    if (value == null) {
      throw nullPart();
    }
    if (value instanceof Enum<?> constant) {
      return constant.name();
    }
    boolean isContainer =
        value instanceof Collection || value instanceof Map || value instanceof Optional;
    Class<?> type = value.getClass();
    if (isContainer || ClassUtils.getMethod(type, "toString").getDeclaringClass() == Object.class) {
      throw new IllegalArgumentException(
          "it has a " + type.getTypeName() + ", whose text does not identify it");
    }
    return value.toString();
  }

  static IllegalArgumentException nullPart() {
    return new IllegalArgumentException("it has a null");
  }

  @Override
  public boolean canConvert(@Nullable TypeDescriptor source, TypeDescriptor target) {
    return target.getType() == String.class || standard.canConvert(source, target);
  }

  @Override
  public @Nullable Object convertValue(
      @Nullable Object value, @Nullable TypeDescriptor source, TypeDescriptor target) {
    if (value == null || target.getType() == String.class) {
      return of(value);
    }
    if (value instanceof Collection<?> parts && parts.stream().anyMatch(Objects::isNull)) {
      throw nullPart(); // as an argument of String.join
    }
    return standard.convertValue(value, source, target);
  }
}
