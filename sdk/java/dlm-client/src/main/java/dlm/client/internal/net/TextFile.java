package dlm.client.internal.net;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.InvalidArgumentException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** The content of a small file, which may be a secret. */
public record TextFile(Path path, String text) {
  private static final int MAX_BYTES = 1 << 20;

  /** Reads UTF-8, or UTF-16 with a byte order mark. */
  public static TextFile read(Path path) {
    byte[] bytes;
    try (InputStream in = Files.newInputStream(path)) {
      bytes = in.readNBytes(MAX_BYTES + 1);
    } catch (IOException e) {
      throw new InvalidArgumentException("cannot read " + path + ": " + e);
    }
    if (bytes.length > MAX_BYTES) {
      throw new InvalidArgumentException(
          path + " is larger than 1 MiB, too large for a certificate or a token");
    }
    boolean wide = bytes.length > 0 && Byte.toUnsignedInt(bytes[0]) >= 0xfe;
    return new TextFile(path, new String(bytes, wide ? UTF_16 : UTF_8).replace("\uFEFF", ""));
  }

  @Override
  public String toString() {
    return path.toString();
  }
}
