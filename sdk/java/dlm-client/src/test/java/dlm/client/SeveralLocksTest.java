package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Requests for several locks, and their writes. Each lock guards the file of the same name. */
class SeveralLocksTest extends ServerTestBase {
  private final List<String> names = List.of(name, name + "-other");

  @Test
  void refusalDoesNotBlameTheFirstLock() throws Exception {
    Hold busy = rival.lock(names.get(1)).ttl(HOUR).acquire();
    LockRequest both = dlm.lockAll(names).waitAtMost(Duration.ofMillis(1));
    String message = assertThrows(NotAcquiredException.class, both::acquire).getMessage();
    String first = "the lock \"" + name + "\" and 1 more were not all free within 1 ms: ";
    assertTrue(message.startsWith(first), message);
    assertTrue(message.contains(names.get(1)) && message.contains("held by \"rival\""), message);
    busy.close();
  }

  @Test
  void eachWriteIsJudgedByItsOwnLock() throws Exception {
    for (String lock : names) {
      dlm.lock(lock).runLocked(hold -> hold.append(lock, new byte[1]));
    }
    Random random = new Random(1);
    long[] sizes = {1, 1};
    long refused = -1;
    List<Long> expected = new ArrayList<>();
    List<CompletableFuture<Long>> offsets = new ArrayList<>();
    try (Hold both = dlm.lockAll(names).acquire()) {
      for (int i = 0; i < 60; i++) { // without waiting, so that appends share requests
        int lock = random.nextInt(2);
        int file = random.nextInt(2);
        expected.add(lock == file ? sizes[file]++ : refused);
        var offset = both.appendUnderAsync(names.get(lock), names.get(file), new byte[1]);
        offsets.add(offset.exceptionally(failure -> refused));
      }
      assertEquals(expected, offsets.stream().map(CompletableFuture::join).toList());
      assertThrows(InvalidArgumentException.class, () -> both.deleteUnder("absent", name));
      both.deleteUnderAsync(name, name);
      both.deleteUnder(names.get(1), names.get(1));
    }
    assertEquals(List.of(), dlm.files(name));
  }
}
