package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Runs the extension of docs/pools.md with a real server. */
@Tag("servers")
class PhoneExtensionTest {
  @TempDir static Path directory;
  private static Server server;
  private static Dlm dlm;
  private final List<String> resets = new ArrayList<>();

  @RegisterExtension
  final PhoneExtension lab =
      new PhoneExtension(
          dlm.pool("phones").select("os=ios").waitAtMost(Duration.ofMinutes(30)), this::reset);

  @BeforeAll
  static void startServer() throws Exception {
    server = new Server(directory, "--lock-timeout 1h");
    dlm = server.client().build();
    definePool("phones");
  }

  @AfterAll
  static void stopServer() {
    dlm.close();
    server.close();
  }

  private static void definePool(String name) throws Exception {
    String inventory = "{pool: " + name + ", slots: [{name: iphone, os: ios}]}";
    Files.writeString(directory.resolve("pool.yaml"), inventory);
    server.dlm("pools apply pool.yaml");
  }

  private void reset(NamedSlot phone) {
    resets.add(phone.name());
  }

  /** Returns an extension whose methods the test calls itself. */
  private static PhoneExtension extension(String pool, Consumer<NamedSlot> reset) {
    return new PhoneExtension(dlm.pool(pool).waitAtMost(Duration.ZERO), reset);
  }

  @Test
  void holdsAPhoneDuringTheTest() throws Exception {
    assertEquals("iphone", lab.phone().name());
    assertEquals(1, dlm.lookup("phones").holders().size());
  }

  @Test
  void resetsAfterEachTestAndBeforeOneOnADirtyPhone() throws Exception {
    definePool("twice");
    resets.clear();
    for (int resetsSoFar : List.of(2, 3)) {
      PhoneExtension test = extension("twice", this::reset);
      test.beforeEach(null);
      test.afterEach(null);
      assertEquals(resetsSoFar, resets.size());
    }
  }

  @Test
  void aFailedResetLeavesThePhoneFreeAndDirty() throws Exception {
    definePool("broken");
    PhoneExtension failing =
        extension(
            "broken",
            phone -> {
              throw new IllegalStateException("no USB");
            });
    assertThrows(IllegalStateException.class, () -> failing.beforeEach(null));
    assertThrows(IllegalStateException.class, () -> failing.afterEach(null));
    resets.clear();
    PhoneExtension next = extension("broken", this::reset);
    next.beforeEach(null);
    assertEquals(List.of("iphone"), resets);
    next.afterEach(null);
  }

  @Test
  void aFailedWaitResetsNothing() {
    resets.clear();
    PhoneExtension second = extension("phones", this::reset);
    assertThrows(NotAcquiredException.class, () -> second.beforeEach(null));
    second.afterEach(null);
    assertEquals(List.of(), resets);
  }

  @Test
  void anInterruptedTestReleasesItsPhone() throws Exception {
    definePool("cancelled");
    PhoneExtension test = extension("cancelled", this::reset);
    test.beforeEach(null);
    Thread.currentThread().interrupt();
    test.afterEach(null);
    Thread.interrupted();
    Server.until(() -> dlm.lookup("cancelled").holders().isEmpty());
  }

  @Test
  void aLostPhoneIsNotReset() throws Exception {
    definePool("lost");
    try (Dlm closing = server.client().build()) {
      PhoneExtension test = new PhoneExtension(closing.pool("lost"), this::reset);
      test.beforeEach(null);
      resets.clear();
      closing.close();
      assertThrows(LockLostException.class, () -> test.afterEach(null));
      assertEquals(List.of(), resets);
    }
  }
}
