package dlm.client.internal.engine;

import com.google.protobuf.ByteString;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The addresses of the listed servers, and what each has said since the search began. */
final class Endpoints {
  private final Map<String, List<Endpoint>> byServer = new LinkedHashMap<>();
  private final Map<Endpoint, Disconnect> failures = new HashMap<>();
  private final Map<Endpoint, ByteString> clusters = new LinkedHashMap<>();
  private final Set<String> resolving = new HashSet<>();
  private int turn;

  Endpoints(List<String> servers) {
    servers.forEach(server -> byServer.put(server, List.of()));
  }

  void resolve(Effects effects) {
    for (String server : byServer.keySet()) {
      if (resolving.add(server)) {
        effects.resolve(server);
      }
    }
  }

  boolean isResolving() {
    return !resolving.isEmpty();
  }

  /** A name that has stopped resolving keeps its addresses. */
  void onResolved(String server, List<InetAddress> addresses) {
    resolving.remove(server);
    if (!addresses.isEmpty()) {
      byServer.put(
          server, addresses.stream().map(address -> new Endpoint(server, address)).toList());
      failures.keySet().retainAll(all());
      clusters.keySet().retainAll(all());
    }
  }

  List<Endpoint> all() {
    return byServer.values().stream().flatMap(List::stream).toList();
  }

  boolean offersChoice() {
    return byServer.size() > 1 || all().size() > 1;
  }

  Optional<Endpoint> next() {
    List<Endpoint> all = all();
    return all.isEmpty()
        ? Optional.empty()
        : Optional.of(all.get(Math.floorMod(turn++, all.size())));
  }

  void forgetReports() {
    failures.clear();
    clusters.clear();
  }

  void onHello(Endpoint endpoint, ByteString cluster) {
    failures.remove(endpoint);
    clusters.put(endpoint, cluster);
  }

  void onFailure(Endpoint endpoint, Disconnect why) {
    failures.put(endpoint, why);
    clusters.remove(endpoint);
  }

  boolean allReported() {
    return !isResolving()
        && all().stream().allMatch(e -> clusters.containsKey(e) || failures.containsKey(e));
  }

  boolean anyIn(ByteString cluster) {
    return clusters.containsValue(cluster);
  }

  Optional<Endpoint> outside(ByteString cluster) {
    return clusters.keySet().stream().filter(e -> !cluster.equals(clusters.get(e))).findFirst();
  }

  /** Returns whether every server rejects the client. A name may also have dead addresses. */
  boolean allReject() {
    return failures.keySet().containsAll(all())
        && byServer.values().stream().allMatch(list -> list.stream().anyMatch(this::rejects));
  }

  private boolean rejects(Endpoint endpoint) {
    Disconnect failure = failures.get(endpoint);
    return failure != null && failure.isPermanent();
  }

  boolean anyCallsTokenExpired() {
    return failures.values().stream().anyMatch(Disconnect::tokenExpired);
  }

  String describeFailures() {
    Set<String> lines = new LinkedHashSet<>();
    byServer.forEach((server, endpoints) -> {
      if (endpoints.isEmpty()) {
        lines.add(server + ": the name does not resolve");
      }
      for (Endpoint endpoint : endpoints) {
        Disconnect failure = failures.get(endpoint);
        lines.add(
            server + ": " + (failure == null ? "no answer from a leader" : failure.message()));
      }
    });
    return String.join("; ", lines);
  }
}
