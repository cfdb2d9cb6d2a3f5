package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.AccessDeniedException;
import dlm.client.ClusterMismatchException;
import dlm.client.TlsException;
import dlm.v1.Dlm.Hello;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the link: the connection that carries the requests (R12).
 *
 * <p>The router searches while there is no link, or the link is silent. It probes every endpoint
 * once, which finds the leader, or a follower that is about to lead. It also dials one endpoint
 * after the other to be forwarded, at growing intervals. A leader's hello ends the search, and so
 * does an answer on the link.
 */
public final class Router {
  private static final long MIN_BATCH_VERSION = 9;
  private static final long PROBE_WAIT = 300 * MILLISECOND;
  private static final long TERM_WAIT = 3 * SECOND;
  private static final long DIAL_TIMEOUT = 30 * SECOND;
  private static final int MAX_FORWARDED_DIALS = 6;
  private static final int MAX_RETIRED = 3;

  private final Engine engine;
  private final Endpoints endpoints;
  private final Keyring keyring;
  private final List<Dial> candidates = new ArrayList<>();
  private final Set<Endpoint> probed = new HashSet<>();

  /** Earlier links, which are read until the link answers. They may only have been slow. */
  private final List<Dial> retired = new ArrayList<>();

  private final Timers.Timer silence;
  private final Timers.Timer nextDial;
  private final Timers.Timer nextChoice;
  private final Timers.Timer nextReplacement;
  private @Nullable Dial link;
  private Hello leader = Hello.getDefaultInstance();
  private boolean searching;
  private int dials;
  private int replacements;

  Router(Engine engine, List<String> servers, Credentials credentials) {
    this.engine = engine;
    endpoints = new Endpoints(servers);
    keyring = new Keyring(credentials);
    silence = engine.timers.create(this::search);
    nextDial = engine.timers.create(this::continueSearch);
    nextChoice = engine.timers.create(this::choose);
    nextReplacement = engine.timers.create(this::dialReplacement);
  }

  @Nullable Dial link() {
    return link;
  }

  boolean isHealthy() {
    return link != null && !searching;
  }

  boolean isRetired(Dial dial) {
    return retired.contains(dial);
  }

  /** Returns the factor by which the rates of two clocks may differ. */
  double rho() {
    return 1 + leader.getDriftPpm() / 1e6;
  }

  String describeFailures() {
    return endpoints.describeFailures();
  }

  void connect() {
    if (link == null) {
      search();
    }
  }

  void onSent() {
    if (!silence.isSet()) {
      silence.after(engine.outbox.patience());
    }
  }

  /** Judges the log format in the leader's latest hello. */
  boolean isClusterTooOld() {
    return leader.getBatchVersion() < MIN_BATCH_VERSION;
  }

  /** The link has shown that a leader serves it. */
  void onServed() {
    silence.cancel();
    dials = 0;
    hangUp(retired);
    if (searching) {
      endSearch();
    }
  }

  void search() {
    if (searching) {
      return;
    }
    searching = true;
    probed.clear();
    endpoints.forgetReports();
    nextDial.after(dials == 0 ? 0 : dialInterval());
  }

  private long dialInterval() {
    long limit = Math.min(2 * SECOND, engine.sessions.shortestTtl() / 10);
    limit = Math.min(limit, engine.sessions.longestPause());
    return engine.backoff(100 * MILLISECOND, dials, Math.max(limit, 200 * MILLISECOND));
  }

  private void continueSearch() {
    endpoints.resolve(engine.effects);
    dropStaleDials();
    if (dialNewEndpoints()) {
      return;
    }
    endpoints.next().ifPresent(endpoint -> dial(endpoint, versions(), false));
    dials++;
    nextDial.after(dialInterval());
  }

  private boolean dialNewEndpoints() {
    boolean any = false;
    for (Endpoint endpoint : endpoints.all()) {
      if (probed.add(endpoint)) {
        dial(endpoint, versions(), endpoints.offersChoice());
        any = true;
      }
    }
    if (any) {
      dials++;
      nextDial.after(PROBE_WAIT + dialInterval());
    }
    return any;
  }

  private void dropStaleDials() {
    List<Dial> forwarded = candidates.stream().filter(dial -> !dial.probe).toList();
    if (forwarded.size() >= MAX_FORWARDED_DIALS) {
      // The oldest keeps its place in a busy server's queue for longer.
      boolean timedOut = engine.now() - forwarded.get(0).began > DIAL_TIMEOUT;
      drop(forwarded.get(timedOut ? 0 : 1));
    }
  }

  private List<Credentials> versions() {
    return keyring.candidates(engine.sessions.mayExist());
  }

  private Dial dial(Endpoint endpoint, List<Credentials> versions, boolean probe) {
    Dial dial = new Dial(endpoint, versions, probe, engine.sessions.mayExist(), engine.now());
    candidates.add(dial);
    engine.effects.dial(dial);
    return dial;
  }

  /** Takes the addresses of a server's name, or none if the lookup has failed. */
  public void resolved(String server, List<InetAddress> addresses) {
    endpoints.onResolved(server, addresses);
    if (searching) {
      dialNewEndpoints();
      choose();
    }
  }

  void onHello(Dial dial, Hello hello) {
    if (dial == link) {
      setLeader(hello);
    } else if (candidates.contains(dial)) {
      dial.hello = hello;
      dial.greeted = engine.now();
      endpoints.onHello(dial.endpoint, hello.getClusterId());
      choose();
    }
  }

  private void setLeader(Hello hello) {
    double before = rho();
    leader = hello;
    if (rho() > before) {
      engine.sessions.onDriftRaised(rho() / before);
    }
  }

  private void choose() {
    for (Dial dial : List.copyOf(candidates)) {
      Hello hello = dial.hello;
      if (hello == null || hello.getFollower()) {
        continue;
      }
      if (checkCluster(dial, hello)) {
        adopt(dial, hello);
        return;
      }
    }
  }

  /** Trusts a new cluster ID only after the other endpoints had time to contradict it. */
  private boolean checkCluster(Dial dial, Hello hello) {
    if (hello.getClusterId().equals(leader.getClusterId())) {
      return link == null || hello.getTerm() >= leader.getTerm() || hasWaited(dial, TERM_WAIT);
    }
    Optional<Endpoint> other = endpoints.outside(hello.getClusterId());
    if (other.isEmpty()) {
      return endpoints.allReported() || hasWaited(dial, PROBE_WAIT);
    }
    drop(dial);
    if (!endpoints.anyIn(leader.getClusterId())) {
      String message =
          "%s and %s belong to different clusters"
              .formatted(dial.endpoint.server(), other.get().server());
      engine.failUnserved(() -> new ClusterMismatchException(message));
    }
    return false;
  }

  private boolean hasWaited(Dial dial, long time) {
    if (engine.now() >= dial.greeted + time) {
      return true;
    }
    if (!nextChoice.isSet()) {
      nextChoice.after(PROBE_WAIT);
    }
    return false;
  }

  private void adopt(Dial dial, Hello hello) {
    candidates.remove(dial);
    if (link != null) {
      retired.add(link);
    }
    if (retired.size() > MAX_RETIRED) {
      engine.effects.hangUp(retired.remove(0));
    }
    if (!leader.getClusterId().isEmpty() && !leader.getClusterId().equals(hello.getClusterId())) {
      hangUp(retired);
      engine.sessions.forgetAll("the cluster was replaced or restored");
    }
    link = dial;
    setLeader(hello);
    keyring.onLinked(dial.credentials, engine.sessions.mayExist());
    silence.cancel();
    endSearch();
    engine.effects.log(Level.DEBUG, "connected to " + dial.endpoint.server());
    engine.onLinked();
  }

  private void endSearch() {
    searching = false;
    nextDial.cancel();
    hangUp(candidates);
    nextReplacement.cancel();
    planReplacement();
  }

  /** Takes the end of a connection that the engine has not hung up. */
  public void ended(Dial dial, Disconnect why) {
    retired.remove(dial);
    if (dial == link) {
      engine.effects.log(
          Level.DEBUG, "disconnected from " + dial.endpoint.server() + ": " + why.message());
      link = null;
      search();
    } else if (candidates.remove(dial)) {
      onDialFailed(dial, why);
      choose();
    }
  }

  private void onDialFailed(Dial dial, Disconnect why) {
    boolean newest = keyring.isNewest(dial.credentials);
    if (newest && why.isPermanent() && link != null && keyring.rejectNewest()) {
      engine.effects.log(
          Level.WARNING,
          "the new credentials are refused; still using the previous ones: " + why.message());
    }
    if (link == null && isMarkedUnused(why) && keyring.markUnused(dial.credentials)) {
      engine.sessions.forgetAll("its session has ended, and its access token has expired");
    }
    Disconnect ofNewest = newest ? why : dial.refusalOfNewest;
    if (why.kind() != Disconnect.Kind.BROKEN && !dial.fallbacks.isEmpty()) {
      dial(dial.endpoint, dial.fallbacks, dial.probe).refusalOfNewest = ofNewest;
      return;
    }
    Disconnect failure = why.isPermanent() && ofNewest != null ? ofNewest : why;
    endpoints.onFailure(dial.endpoint, failure);
    if (link == null && failure.isPermanent() && endpoints.allReject()) {
      String message = describeFailures();
      boolean tls = failure.kind() == Disconnect.Kind.TLS;
      boolean expired = endpoints.anyCallsTokenExpired();
      engine.failUnserved(
          () -> tls ? new TlsException(message) : denial(message + adviceFor(dial), expired));
    }
  }

  private AccessDeniedException denial(String message, boolean expired) {
    AccessDeniedException denial = new AccessDeniedException(engine.explainDenial(message));
    if (expired) {
      denial.initCause(new ExpiredToken());
    }
    return denial;
  }

  /** The server's own advice names only the flags of the command. */
  private static String adviceFor(Dial refused) {
    if (refused.credentials.token() != null && refused.credentials.tls() != null) {
      return "";
    }
    return ". In Java, the settings of Dlm.builder() are ca (DLM_CA), cert and key (DLM_CERT,"
        + " DLM_KEY), and token or tokenFile (DLM_TOKEN_FILE)";
  }

  private boolean isMarkedUnused(Disconnect why) {
    String cluster = HexFormat.of().formatHex(leader.getClusterId().toByteArray());
    return !cluster.isEmpty() && cluster.equals(why.unusedIn());
  }

  /**
   * Takes new credentials. The link stays until a leader has accepted them on another connection.
   */
  public void credentialsChanged(Credentials credentials) {
    keyring.replace(credentials);
    replacements = 0;
    nextReplacement.after(0);
  }

  boolean expectsBetterCredentials() {
    return link != null && keyring.expectsBetterThan(link.credentials);
  }

  /** The link's credentials do not own a session. Returns whether others are going to be tried. */
  boolean onSessionDenied() {
    if (link == null || !keyring.onDenied(link.credentials)) {
      return false;
    }
    planReplacement();
    return true;
  }

  boolean usesEarlierName() {
    return keyring.isPinned();
  }

  boolean usesNewestCredentials() {
    return keyring.usesNewest();
  }

  /** Drops the link at once, so that no further session is opened under the earlier name. */
  void adoptNewName() {
    keyring.unpin();
    disconnect();
    search();
  }

  private void planReplacement() {
    if (link == null || link.credentials.equals(keyring.preferred())) {
      replacements = 0;
    } else if (!nextReplacement.isSet()) {
      nextReplacement.after(engine.backoff(100 * MILLISECOND, 2 * replacements, 10 * SECOND));
    }
  }

  private void dialReplacement() {
    Dial current = link;
    if (current == null || searching || current.credentials.equals(keyring.preferred())) {
      return;
    }
    dropStaleDials();
    dial(current.endpoint, keyring.isPinned() ? versions() : List.of(keyring.preferred()), false);
    replacements++;
    planReplacement();
  }

  void disconnect() {
    if (link != null) {
      engine.effects.hangUp(link);
    }
    link = null;
    silence.cancel();
    hangUp(retired);
    endSearch();
  }

  private void drop(Dial dial) {
    candidates.remove(dial);
    engine.effects.hangUp(dial);
  }

  private void hangUp(List<Dial> connections) {
    connections.forEach(engine.effects::hangUp);
    connections.clear();
  }
}
