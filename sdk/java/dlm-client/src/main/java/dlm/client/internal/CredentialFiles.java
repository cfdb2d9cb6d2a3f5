package dlm.client.internal;

import dlm.client.internal.net.Address;
import dlm.client.internal.net.TextFile;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Chooses among the files of the builder, of the user's variables, and of those that {@code dlm
 * lock} has passed on. In sdk/testdata, credentials.json and inherited-token.json have the cases.
 */
final class CredentialFiles {
  static final String CA = "ca";
  static final String CERT = "cert";
  static final String KEY = "key";
  static final String TOKEN = "token-file";

  private final Map<String, Path> own;
  private final Map<String, Path> inherited = new HashMap<>();
  private final boolean wantsTls;
  private final boolean withholdsToken;

  /**
   * Chooses the files for some servers.
   *
   * @param hasSslContext whether the program verifies the servers itself, instead of with a CA file
   */
  CredentialFiles(
      Map<String, Path> given,
      Map<String, String> environment,
      List<Address> addresses,
      boolean hasToken,
      boolean hasSslContext) {
    own = new HashMap<>(given);
    InheritedCluster cluster = new InheritedCluster(environment);
    for (String setting : List.of(CA, CERT, KEY, TOKEN)) {
      String value =
          environment.getOrDefault("DLM_" + setting.toUpperCase(Locale.ROOT).replace('-', '_'), "");
      if (!value.isEmpty() && !own.containsKey(setting)) {
        (cluster.hasPassedOn(setting, value) ? inherited : own).put(setting, Path.of(value));
      }
    }
    boolean wouldInheritToken = inherited.containsKey(TOKEN) && !hasToken && !own.containsKey(CERT);
    boolean onlyHttp = addresses.stream().allMatch(address -> address.scheme().equals("http"));
    if (onlyHttp && enablesTls(inherited)) {
      inherited.clear(); // they are for another cluster
    }
    wantsTls = enablesTls(own) || enablesTls(inherited);
    dropOverruled(
        hasToken || own.containsKey(TOKEN), own.containsKey(KEY) || cluster.isUsersOwn(CERT));
    if (wouldInheritToken && !mayInheritToken(cluster, addresses, hasSslContext)) {
      inherited.remove(TOKEN);
    }
    withholdsToken = wouldInheritToken && !inherited.containsKey(TOKEN);
  }

  /** A server that receives a token can use it, so a job's token goes only to the job's cluster. */
  private boolean mayInheritToken(
      InheritedCluster cluster, List<Address> addresses, boolean hasSslContext) {
    if (cluster.isUsersOwn(TOKEN) || cluster.includesAll(addresses)) {
      return true;
    }
    Path ca = get(CA);
    return ca != null && !hasSslContext && cluster.hasCa(ca);
  }

  private static boolean enablesTls(Map<String, Path> files) {
    return files.containsKey(CA) || files.containsKey(CERT);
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

  boolean withholdsToken() {
    return withholdsToken;
  }

  @Nullable Path get(String setting) {
    return own.containsKey(setting) ? own.get(setting) : inherited.get(setting);
  }
}
