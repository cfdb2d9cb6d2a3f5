package dlm.client.internal;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.Loss;
import dlm.client.Server;
import dlm.client.UnavailableException;
import dlm.client.internal.net.SocketConnection;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What drawn errors do not judge: bugs, and the memory of calls that have ended. */
@Tag("servers")
class EventLoopTest {
  private static Server server;

  private final ClientBuilder builder = (ClientBuilder) server.client();

  @BeforeAll
  static void startServer(@TempDir Path directory) throws Exception {
    server = new Server(directory, "");
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  @Test
  void lastingBugFailsCallsWithItsCauseUntilItEnds() throws Exception {
    AtomicBoolean broken = new AtomicBoolean(true);
    builder.dialer((dial, selector, helpers, listener) -> {
      if (broken.get()) {
        throw new NoClassDefFoundError("Missing");
      }
      return new SocketConnection(dial, selector, helpers, listener);
    });
    try (Dlm dlm = builder.build()) {
      for (int i = 0; i < 3; i++) {
        Throwable failure = assertThrows(UnavailableException.class, () -> dlm.lookup("a"));
        assertTrue(failure.getMessage().contains("NoClassDefFoundError: Missing"));
      }
      broken.set(false);
      assertEquals(List.of(), dlm.lookup("a").holders());
    }
  }

  @Test
  void bugSignalsTheLossAndReleasesNothing() throws Exception {
    EventLoop loop = builder.startLoop();
    try (Dlm dlm = new Client(loop)) {
      Hold hold = dlm.lock("b").ttl(Duration.ofHours(1)).acquire();
      loop.post(engine -> {
        throw new IllegalStateException("a bug");
      });
      assertEquals(Loss.Cause.SESSION_ENDED, hold.whenLost().get().cause());
      assertFalse(hold.isHeld());
      assertTrue(dlm.check("b", hold.token()));
    }
  }

  @Test
  void droppedClientIsNoticedAndKeepsItsHold() throws Exception {
    EventLoop loop = builder.startLoop();
    try (Hold hold = new Client(loop).lock("c").ttl(Duration.ofHours(1)).acquire()) {
      until(() -> {
        System.gc();
        return loop.<Boolean>call((engine, result) -> result.complete(engine.isDropped())).get();
      });
      assertTrue(hold.isHeld());
    } finally {
      loop.close();
    }
  }

  @Test
  void endedCallsAreForgotten() throws Exception {
    EventLoop loop = builder.startLoop();
    try (Dlm dlm = new Client(loop)) {
      List<WeakReference<?>> ended = endCallsInEachWay(loop);
      until(() -> {
        System.gc();
        return ended.stream().allMatch(call -> call.get() == null);
      });
    }
  }

  private static List<WeakReference<?>> endCallsInEachWay(EventLoop loop) {
    var answered = loop.call((engine, result) -> result.complete(true));
    var failed = loop.call((engine, result) -> result.completeExceptionally(engine.refusal()));
    var abandoned = loop.call((engine, result) -> {});
    loop.abandon(abandoned);
    return List.of(
        new WeakReference<>(answered), new WeakReference<>(failed), new WeakReference<>(abandoned));
  }
}
