package dlm.client.internal.engine;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The appends, deletes and extensions of a program, and the order that they must keep (R11). */
final class Changes {
  enum Kind {
    WRITE,
    EXTENSION
  }

  private record Change(
      Grant grant, Kind kind, String effect, CompletableFuture<?> call, List<String> follows) {
    /** A cancellation ends only the wait. The engine goes on with such a call. */
    boolean hasEnded() {
      return call.isDone() && !call.isCancelled();
    }
  }

  private final List<Change> all = new ArrayList<>();

  /** Records a call, with its unique text in {@link ModelCluster#effects}. */
  void add(Grant grant, Kind kind, String effect, CompletableFuture<?> call) {
    List<String> follows =
        all.stream()
            .filter(earlier -> earlier.grant == grant)
            .filter(earlier -> earlier.kind == kind || earlier.hasEnded())
            .map(Change::effect)
            .toList();
    all.add(new Change(grant, kind, effect, call, follows));
  }

  List<? extends CompletableFuture<?>> pending() {
    return all.stream().map(Change::call).filter(call -> !call.isDone()).toList();
  }

  void checkOrder(String effects) {
    for (Change change : all) {
      if (change.call.isCompletedExceptionally()) {
        continue;
      }
      for (String earlier : change.follows) {
        assertTrue(
            effects.lastIndexOf(earlier) < effects.indexOf(change.effect),
            () -> earlier + " took effect after " + change.effect + ", which was called later");
      }
    }
  }
}
