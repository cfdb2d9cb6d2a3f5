package dlm.client;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/** Gives each test two clients of a shared server, and checks that it leaves its lock free. */
@Tag("servers")
abstract class ServerTestBase {
  static final Duration HOUR = Duration.ofHours(1);
  @TempDir static Path directory;
  static Server server;

  final String name = UUID.randomUUID().toString();
  Dlm dlm;
  Dlm rival;

  /** Its session outlasts the test, so no expiry can hide an orphan. */
  LockRequest request;

  @BeforeAll
  static void startServer() throws Exception {
    server = new Server(directory, "");
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  @BeforeEach
  void connect() {
    dlm = server.client().label("client").build();
    rival = server.client().label("rival").build();
    request = dlm.lock(name).ttl(HOUR);
  }

  @AfterEach
  void requireNoOrphan() throws Exception {
    // The close of an idle session would free an orphan.
    try (Hold anchor = dlm.lock("anchor").ttl(HOUR).acquire()) {
      rival.lock(name).acquire().close();
    }
    dlm.close();
    rival.close();
  }

  void untilWaiters(int count) throws Exception {
    until(() -> rival.lookup(name).waiters().size() == count);
  }

  void assertTaken() {
    assertEquals(Optional.empty(), rival.lock(name).tryAcquire());
  }
}
