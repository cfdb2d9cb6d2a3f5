package dlm.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.InvalidArgumentException;
import dlm.client.internal.net.TextFile;
import java.net.URLDecoder;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Chooses among the files of the builder, of the user's variables, and of those that {@code dlm
 * lock} has passed on. sdk/testdata/credentials.json has the cases.
 */
final class CredentialFiles {
  static final String CA = "ca";
  static final String CERT = "cert";
  static final String KEY = "key";
  static final String TOKEN = "token-file";

  private final Map<String, Path> own;
  private final Map<String, Path> inherited = new HashMap<>();
  private final boolean wantsTls;

  CredentialFiles(
      Map<String, Path> given,
      Map<String, String> environment,
      boolean hasToken,
      boolean onlyHttp) {
    own = new HashMap<>(given);
    List<String> passedOn = decode(environment.getOrDefault("DLM_INHERITED_CLUSTER", ""));
    boolean inJob = !environment.getOrDefault("DLM_LOCK", "").isEmpty();
    for (String setting : List.of(CA, CERT, KEY, TOKEN)) {
      String value =
          environment.getOrDefault("DLM_" + setting.toUpperCase(Locale.ROOT).replace('-', '_'), "");
      if (!value.isEmpty() && !own.containsKey(setting)) {
        boolean isInherited = passedOn.isEmpty() ? inJob : passedOn.contains(setting + "=" + value);
        (isInherited ? inherited : own).put(setting, Path.of(value));
      }
    }
    if (onlyHttp && enablesTls(inherited)) {
      inherited.clear(); // they are for another cluster
    }
    wantsTls = enablesTls(own) || enablesTls(inherited);
    dropOverruled(
        hasToken || own.containsKey(TOKEN), own.containsKey(KEY) || passedOn.contains("own=cert"));
  }

  private static boolean enablesTls(Map<String, Path> files) {
    return files.containsKey(CA) || files.containsKey(CERT);
  }

  private static List<String> decode(String query) {
    try {
      return Arrays.stream(query.split("&"))
          .filter(pair -> !pair.isEmpty())
          .map(pair -> URLDecoder.decode(pair, UTF_8))
          .toList();
    } catch (IllegalArgumentException e) {
      throw new InvalidArgumentException("DLM_INHERITED_CLUSTER is malformed: " + e.getMessage());
    }
  }

  /**
   * An inherited credential of the other kind could change the client's identity, or be unreadable.
   */
  private void dropOverruled(boolean hasOwnToken, boolean wantsCert) {
    Path cert = own.get(CERT);
    if (cert != null) {
      inherited.remove(TOKEN);
      if (inherited.containsKey(KEY) && TextFile.read(cert).text().contains("PRIVATE KEY-----")) {
        inherited.remove(KEY);
      }
    } else if (hasOwnToken && !wantsCert) {
      inherited.remove(CERT);
      inherited.remove(KEY);
    }
  }

  boolean wantsTls() {
    return wantsTls;
  }

  @Nullable Path get(String setting) {
    return own.containsKey(setting) ? own.get(setting) : inherited.get(setting);
  }
}
