package dlm.client.internal.net;

import dlm.client.InvalidArgumentException;
import java.net.IDN;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A listed server.
 *
 * @param scheme "http", "https" or ""
 */
public record Address(String scheme, String host, int port) {
  public static final String DEFAULT = "127.0.0.1:50051";

  private static final Pattern FORM =
      Pattern.compile("(?:(https?)://)?(?:\\[([\\w:.%]+)]|([^\\s:/@?#\\[\\]]+))(?::(\\d{1,5}))?/?");
  private static final Pattern LOOPBACK =
      Pattern.compile("(?i)localhost|127(\\.\\d{1,3}){3}|[0:]+:0*1");

  /** Returns the entries of a list that is separated by commas. */
  public static List<String> split(String list) {
    return Arrays.stream(list.split(","))
        .map(String::strip)
        .filter(text -> !text.isEmpty())
        .toList();
  }

  public static Address parse(String text) {
    Matcher parts = FORM.matcher(text);
    if (!parts.matches()) {
      throw invalid(text);
    }
    String scheme = Objects.requireNonNullElse(parts.group(1), "");
    int port =
        parts.group(4) != null
            ? Integer.parseInt(parts.group(4))
            : Map.of("http", 80, "https", 443).getOrDefault(scheme, 0);
    if (port < 1 || port > 65535) {
      throw invalid(text);
    }
    try {
      return new Address(
          scheme, parts.group(2) != null ? parts.group(2) : IDN.toASCII(parts.group(3)), port);
    } catch (IllegalArgumentException e) {
      throw invalid(text);
    }
  }

  private static InvalidArgumentException invalid(String text) {
    return new InvalidArgumentException(
        "invalid server address \"" + text + "\": expected HOST:PORT or https://HOST:PORT");
  }

  public boolean isLoopback() {
    return LOOPBACK.matcher(host).matches();
  }

  @Override
  public String toString() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
