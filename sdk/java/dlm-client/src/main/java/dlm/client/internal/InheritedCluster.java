package dlm.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.InvalidArgumentException;
import dlm.client.internal.net.Address;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** What {@code dlm lock} has passed on to this process, and for which cluster. */
final class InheritedCluster {
  private final Map<String, String> environment;

  /**
   * The pairs of DLM_INHERITED_CLUSTER. Without them, all variables of a job count as passed on.
   */
  private final List<String> record;

  InheritedCluster(Map<String, String> environment) {
    this.environment = environment;
    record = decode(variable("DLM_INHERITED_CLUSTER"));
  }

  private String variable(String name) {
    return environment.getOrDefault(name, "");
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

  private Optional<String> recorded(String key) {
    return record.stream()
        .filter(pair -> pair.startsWith(key + "="))
        .map(pair -> pair.substring(key.length() + 1))
        .findFirst();
  }

  boolean hasPassedOn(String setting, String value) {
    return record.isEmpty()
        ? !variable("DLM_LOCK").isEmpty()
        : record.contains(setting + "=" + value);
  }

  /** Returns whether the user had set that variable outside the job too. */
  boolean isUsersOwn(String setting) {
    return record.contains("own=" + setting);
  }

  /** Compares names as they are written, because a name server is not trusted. */
  boolean includesAll(List<Address> addresses) {
    List<String> inherited = addresses();
    return addresses.stream()
        .allMatch(address -> inherited.stream().anyMatch(address.toString()::equalsIgnoreCase));
  }

  private List<String> addresses() {
    String servers = recorded("address").orElse(variable("DLM_SERVER"));
    List<String> listed = Address.split(servers + "," + recorded("server").orElse(""));
    return listed.isEmpty()
        ? List.of(Address.DEFAULT)
        : listed.stream().flatMap(InheritedCluster::normalized).toList();
  }

  private static Stream<String> normalized(String address) {
    try {
      return Stream.of(Address.parse(address).toString());
    } catch (InvalidArgumentException e) {
      return Stream.empty(); // no client can have that address
    }
  }

  /** Returns whether a file is this cluster's CA, or a copy of it. */
  boolean hasCa(Path file) {
    String ca = record.isEmpty() ? variable("DLM_CA") : recorded(CredentialFiles.CA).orElse("");
    return !ca.isEmpty() && (file.equals(Path.of(ca)) || isCopy(file, Path.of(ca)));
  }

  private static boolean isCopy(Path file, Path original) {
    try {
      return Files.isRegularFile(file) // reading a pipe would empty it
          && Files.isRegularFile(original)
          && Files.mismatch(file, original) < 0;
    } catch (IOException e) {
      return false;
    }
  }
}
