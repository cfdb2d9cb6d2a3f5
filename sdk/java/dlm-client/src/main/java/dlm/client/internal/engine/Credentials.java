package dlm.client.internal.engine;

import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/**
 * One version of the client's credentials. The engine only compares them.
 *
 * @param withholdsToken whether the process has inherited a token that is not for these servers
 */
public record Credentials(
    @Nullable String token, @Nullable SSLContext tls, boolean withholdsToken) {
  Credentials(@Nullable String token, @Nullable SSLContext tls) {
    this(token, tls, false);
  }

  @Override
  public String toString() {
    return "Credentials[redacted]";
  }
}
