package dlm.client.internal.engine;

/**
 * Why a connection has ended.
 *
 * @param tokenExpired whether the server has refused the token only because it has expired
 * @param unusedIn the cluster, in hexadecimal, whose leader has marked the token as expired and
 *     unused; otherwise empty
 */
public record Disconnect(Kind kind, String message, boolean tokenExpired, String unusedIn) {
  /** Other credentials may help in all cases but the first. */
  public enum Kind {
    BROKEN,
    UNAVAILABLE,
    UNAUTHENTICATED,
    TLS
  }

  public Disconnect(Kind kind, String message) {
    this(kind, message, false, "");
  }

  boolean isPermanent() {
    return kind == Kind.UNAUTHENTICATED || kind == Kind.TLS;
  }
}
