package dlm.client.internal;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dlm.client.Loss;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.ServerFrame;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Initializes classes before the client's threads need them. If the heap is full during a class's
 * initializer, for example at the first renewal or the first loss, the JVM never runs it again.
 */
final class Preload {
  /** The classes with static state, an enum, or a switch on one, relative to this package. */
  private static final List<String> OWN =
      List.of(
          "Arguments",
          "ClientHold",
          "HoldView",
          "Retry",
          "engine.Acquisition",
          "engine.Disconnect",
          "engine.Grant",
          "engine.Reasons",
          "engine.Session",
          "engine.Window",
          "net.TlsTransport");

  /** What the client sends and receives. All of dlm.proto would slow every start. */
  private static final String MESSAGES =
      """
      Acquire Answer Append Attach Cancel CheckToken ClientFrame Close Delete DisabledSlot
      Ending Ending$Kind FileInfo GetLock Hello Hold Holder KeepAlive ListFiles ListHolds
      ListPools LockInfo Loss Mode NamedSlot Notice Notice$Kind Open PoolInfo Read Read$OpCase
      ReadAnswer ReadFile Reason Release Renew Request Request$OpCase ServerFrame SetValue SlotRange
      SlotReason Waiter WatchLocks
      """;

  private static volatile boolean done;

  private Preload() {}

  static void run() {
    if (done) {
      return;
    }
    OWN.forEach(name -> initializeNest(Preload.class.getPackageName() + "." + name));
    initializeNest(Loss.class.getName());
    initializeMessages();
    useProtobuf();
    useErrorHandling();
    done = true;
  }

  private static void initializeNest(String name) {
    try {
      for (Class<?> member : Class.forName(name).getNestMembers()) {
        Class.forName(member.getName());
      }
    } catch (ClassNotFoundException ignored) {
      // The application's build has renamed it, which must not cost more than this precaution.
    }
  }

  private static void initializeMessages() {
    try {
      for (String name : MESSAGES.strip().split("\\s+", -1)) {
        Class.forName(dlm.v1.Dlm.class.getName() + "$" + name);
      }
    } catch (ClassNotFoundException ignored) {
      // Renamed, as above.
    }
  }

  /** Reaches the runtime's private classes. */
  private static void useProtobuf() {
    ByteString piece = ByteString.copyFrom(new byte[256]);
    Answer.Builder answer = Answer.newBuilder().setDetail("text").setKey(piece.concat(piece));
    byte[] encoded = ServerFrame.newBuilder().addAnswers(answer).build().toByteArray();
    Request.Builder request = Request.newBuilder().addAwaited(1);
    try {
      var _ = ServerFrame.parseFrom(ByteBuffer.wrap(encoded));
      var _ = ClientFrame.newBuilder().addRequests(request).build().toByteArray();
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Code that allocates nothing still needs memory to be linked, at its first use. */
  private static void useErrorHandling() {
    CompletableFuture<Boolean> future = new CompletableFuture<>();
    Futures.whenDone(future, () -> Retry.pause(0));
    future.complete(Retry.isTransient(new IllegalStateException()));
    new AtomicBoolean().getAndSet(true);
    new Cleanups().new Cleanup(() -> {}).request();
  }
}
