package dlm.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Maps distinct keys to distinct, valid lock names. The mapping must never change, or two versions
 * of an application would not exclude each other.
 */
final class LockNames {
  private static final int MAX_NAME_BYTES = 255;
  private static final int MAX_NAMESPACE_BYTES = 128;

  /** Includes the slash, so that no key reaches into another namespace. */
  private static final Pattern ESCAPED = Pattern.compile("[%/\\p{Cc}\\p{Cs}]|\\A\\.(?=\\.\\z)");

  private final String prefix;

  LockNames(String namespace) {
    int bytes = namespace.getBytes(UTF_8).length;
    if (bytes == 0 || bytes > MAX_NAMESPACE_BYTES) {
      throw new IllegalArgumentException(
          "the namespace must have 1 to " + MAX_NAMESPACE_BYTES + " bytes, got " + bytes);
    }
    // The servers would refuse these too, but a leader initiator hides their errors.
    if (namespace.chars().anyMatch(Character::isISOControl)
        || List.of(namespace.split("/", -1)).contains("..")) {
      throw new IllegalArgumentException(
          "the namespace has a control character or the path element \"..\": " + namespace);
    }
    prefix = namespace + "/";
  }

  String of(String key) {
    String escaped = ESCAPED.matcher(key).replaceAll(match -> escape(match.group().charAt(0)));
    String name = prefix + escaped;
    return name.getBytes(UTF_8).length <= MAX_NAME_BYTES
        ? name
        : prefix + "%sha256-" + hash(escaped);
  }

  private static String escape(int character) {
    return String.format(character <= 0xff ? "%%%02X" : "%%u%04X", character);
  }

  private static String hash(String text) {
    try {
      return HexFormat.of()
          .formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every JVM has SHA-256", e);
    }
  }
}
