package dlm.client.internal.engine;

import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** One version of the client's credentials. The engine only compares them. */
public record Credentials(@Nullable String token, @Nullable SSLContext tls) {
  @Override
  public String toString() {
    return "Credentials[redacted]";
  }
}
