package dlm.client.internal.engine;

import dlm.v1.Dlm.Hello;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One connection, as the engine knows it. */
public final class Dial {
  public final Endpoint endpoint;
  public final Credentials credentials;

  /** Asks a follower not to forward the connection. */
  public final boolean probe;

  /** Tells the server that the client has a session. */
  public final boolean resume;

  final List<Credentials> fallbacks;
  final long began;
  @Nullable Hello hello;
  long greeted;

  /** Why the same server has refused the newest credentials, if this is a fallback. */
  @Nullable Disconnect refusalOfNewest;

  Dial(Endpoint endpoint, List<Credentials> versions, boolean probe, boolean resume, long began) {
    this.endpoint = endpoint;
    this.credentials = versions.get(0);
    this.fallbacks = versions.subList(1, versions.size());
    this.probe = probe;
    this.resume = resume;
    this.began = began;
  }
}
