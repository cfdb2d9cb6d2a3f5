package dlm.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.gson.Gson;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockRequest;
import dlm.client.NamedSlot;
import dlm.client.UnavailableException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The selectors on which all clients, fakes and servers must agree. */
class SelectorsTest {
  record Slot(String name, Map<String, String> attributes) {
    Map<String, String> asEntry() {
      Map<String, String> entry = new HashMap<>(attributes);
      entry.put("name", name);
      return entry;
    }
  }

  record Case(String selector, List<String> matches) {}

  record Table(List<Slot> slots, List<Case> valid, List<String> invalid) {}

  final FakeCluster fake = new FakeCluster();
  final LockRequest lab = fake.client().pool("lab");
  Table table;

  @BeforeEach
  void apply() throws IOException {
    String text = Files.readString(Path.of("../../testdata/selectors.json"));
    table = new Gson().fromJson(text, Table.class);
    fake.applyInventory("lab", table.slots.stream().map(Slot::asEntry).toList());
  }

  @AfterEach
  void close() {
    fake.close();
  }

  @Test
  void validOnesTakeExactlyTheirMatches() throws Exception {
    for (Case each : table.valid) {
      LockRequest selected = lab.select(each.selector);
      int count = each.matches.size();
      assertThrows(
          InvalidArgumentException.class, selected.weight(count + 1)::tryAcquire, each.selector);
      if (count > 0) {
        try (Hold hold = selected.weight(count).acquire()) {
          List<String> names = hold.namedSlots().stream().map(NamedSlot::name).toList();
          assertEquals(each.matches, names, each.selector);
        }
      }
    }
  }

  @Test
  void invalidOnesAreRefusedWithoutARequest() {
    for (String selector : table.invalid) {
      assertThrows(InvalidArgumentException.class, () -> lab.select(selector), selector);
    }
  }

  @Test
  void reentryJoinsOnlyAMatchingSlot() {
    for (Slot slot : table.slots) {
      FencedLock outer = lab.select("name=" + slot.name).asLock();
      outer.lock();
      fake.beginOutage(); // so that only a reentry can succeed
      for (Case each : table.valid) {
        boolean matches = each.matches.contains(slot.name);
        assertEquals(matches, reenters(each.selector), each.selector + " in " + slot.name);
      }
      fake.endOutage();
      outer.unlock();
    }
  }

  private boolean reenters(String selector) {
    FencedLock inner = lab.select(selector).asLock();
    try {
      inner.lock();
    } catch (UnavailableException e) {
      return false;
    }
    inner.unlock();
    return true;
  }
}
