package dlm.client.internal;

import dlm.client.Dlm;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/** Lets the Spring starter replace the clients that an application builds in a test. */
public final class Substitutes {
  /** Decides about each client that any thread builds. */
  public interface Source {
    Optional<Dlm> substitute(@Nullable String label);
  }

  private static final List<Source> SOURCES = new CopyOnWriteArrayList<>();

  private static volatile boolean builtRealClient;

  private Substitutes() {}

  public static void add(Source source) {
    SOURCES.add(source);
    if (builtRealClient) {
      System.getLogger("dlm")
          .log(
              Level.WARNING,
              "this JVM has already built a client of a real cluster, which @AutoConfigureFakeCluster"
                  + " cannot replace; check that no static field passes it to this test");
    }
  }

  public static void remove(Source source) {
    SOURCES.removeIf(source::equals);
  }

  /** Returns whether an object is a client that connects to servers. */
  public static boolean isRealClient(Object object) {
    return object instanceof Client client && !client.inMemory;
  }

  static Optional<Dlm> find(@Nullable String label) {
    for (Source source : SOURCES) {
      Optional<Dlm> client = source.substitute(label);
      if (client.isPresent()) {
        return client;
      }
    }
    builtRealClient = true;
    // Not an error: Spring keeps a context open during other tests, which may need real servers.
    if (!SOURCES.isEmpty()) {
      System.getLogger("dlm")
          .log(
              Level.WARNING,
              "this client locks in a real cluster: @AutoConfigureFakeCluster replaces only"
                  + " the clients that are built while its context creates a bean",
              new Throwable("the client is built here"));
    }
    return Optional.empty();
  }
}
