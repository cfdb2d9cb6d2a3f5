package dlm.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.NotFoundException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Reentry and other rules of named slots that the conformance scenarios leave out. */
class NamedSlotsTest {
  static final Map<String, String> PIXEL = Map.of("name", "pixel", "os", "android");
  static final Map<String, String> IPHONE = Map.of("name", "iphone", "os", "ios");

  final FakeCluster fake = new FakeCluster();
  final Dlm app = fake.client();
  final LockRequest phones = app.pool("phones");
  final LockRequest android = phones.select("os=android");

  @BeforeEach
  void apply() {
    fake.applyInventory("phones", List.of(PIXEL, IPHONE));
  }

  @AfterEach
  void close() {
    fake.close();
  }

  private static FencedLock enter(LockRequest request, String slot) {
    FencedLock lock = request.asLock();
    assertTrue(lock.tryLock());
    assertEquals(slot, lock.hold().namedSlots().get(0).name());
    return lock;
  }

  private boolean isPixelDirty() {
    return android.tryAcquire().orElseThrow().namedSlots().get(0).dirty();
  }

  @Test
  void reentryGetsOnlyMatchingSlots() {
    fake.disableSlot("phones", "iphone"); // otherwise any phone could be granted
    FencedLock outer = enter(phones, "pixel");
    fake.enableSlot("phones", "iphone");
    FencedLock inner = enter(android, "pixel");
    enter(phones.select("os=ios"), "iphone").unlock();
    outer.unlock();
    assertEquals(Optional.empty(), android.tryAcquire());
    inner.unlock();
    assertEquals(List.of(), fake.holders("phones"));
  }

  @Test
  void grantsAreSpreadAsOnAServer() throws Exception {
    fake.applyInventory(
        "lab", IntStream.range(0, 5).mapToObj(i -> Map.of("name", "phone" + i)).toList());
    List<List<Integer>> granted = new ArrayList<>();
    for (int token = 1; token <= 5; token++) {
      try (Hold hold = app.pool("lab").weight(2).acquire()) {
        assertEquals(token, hold.token());
        granted.add(hold.slots());
      }
    }
    // The golden ratio's multiples have the fractions .62, .24, .85, .47 and .09.
    assertEquals(
        List.of(List.of(3, 4), List.of(1, 2), List.of(0, 4), List.of(2, 3), List.of(0, 1)),
        granted);
    fake.setPool("gpus", 5);
    assertEquals(List.of(0), app.pool("gpus").acquire().slots());
  }

  @Test
  void reentryDoesNotIgnoreASelectorInAPlainPool() {
    fake.setPool("gpus", 2);
    app.pool("gpus").asLock().lock();
    assertThrows(InvalidArgumentException.class, app.pool("gpus").select("os=").asLock()::lock);
  }

  /** Brackets enter and leave two locks of the same slot. c marks through (), and C through []. */
  @ParameterizedTest
  @CsvSource({
    "(), true",
    "(c), false",
    "((c)c), false",
    "(c(c)(c)), false",
    "((cc)), true",
    "(c()c), true",
    "((c)()c), true",
    "([C]c), false",
    "(c[)C], false",
    "([C]), true",
    "(c[]), true"
  })
  void slotIsCleanOnlyIfEveryEntryHasReported(String steps, boolean dirty) {
    fake.disableSlot("phones", "iphone"); // so that both locks get the same slot
    FencedLock round = android.asLock();
    FencedLock square = phones.asLock();
    for (char step : steps.toCharArray()) {
      FencedLock lock = "(c)".indexOf(step) >= 0 ? round : square;
      switch (step) {
        case '(', '[' -> lock.lock();
        case ')', ']' -> lock.unlock();
        default -> lock.hold().markClean();
      }
    }
    assertEquals(dirty, isPixelDirty());
  }

  @Test
  void markedLockIsReleasedAfterALoss() {
    FencedLock lock = enter(android, "pixel");
    lock.hold().markClean();
    fake.revoke("phones");
    assertThrows(LockLostException.class, lock.hold()::markClean);
    assertThrows(LockLostException.class, lock::unlock);
    assertTrue(isPixelDirty());
  }

  @Test
  void lockCanDisableItsSlot() {
    FencedLock lock = enter(android, "pixel");
    lock.hold().markDisabled("no reply");
    lock.unlock();
    assertFalse(lock.tryLock());
    fake.enableSlot("phones", "pixel");
    assertTrue(lock.tryLock());
  }

  @Test
  void reportsMistakes() {
    assertThrows(InvalidArgumentException.class, () -> app.lock("phones").select("os=ios"));
    assertThrows(InvalidArgumentException.class, android.select("os=ios")::acquire);
    assertThrows(InvalidArgumentException.class, () -> fake.setPool("phones", 3));
    assertThrows(NotFoundException.class, () -> fake.disableSlot("phones", "palm"));
    assertThrows(NotFoundException.class, () -> fake.disableSlot("phones", 2));
    assertRefused(List.of());
    assertRefused(List.of(PIXEL, PIXEL));
    assertRefused(List.of(Map.of("name", "7")));
    assertRefused(List.of(Map.of("name", "a", "os", "x,y")));
    enter(android, "pixel");
    assertRefused(List.of(IPHONE));
    assertRefused(List.of(Map.of("name", "pixel")));
  }

  private void assertRefused(List<Map<String, String>> slots) {
    assertThrows(InvalidArgumentException.class, () -> fake.applyInventory("phones", slots));
  }
}
