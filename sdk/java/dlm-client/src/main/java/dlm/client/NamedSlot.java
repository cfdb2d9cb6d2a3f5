package dlm.client;

import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/**
 * A slot of a pool's inventory, as of its grant.
 *
 * @param number its number in {@link Hold#slots}
 * @param name its name, which is unique in the pool
 * @param attributes its attributes, sorted by key
 * @param dirty true unless the previous holder called {@link Hold#markClean} before its release.
 *     Enabling the slot, or changing its attributes, makes it dirty again
 */
public record NamedSlot(int number, String name, Map<String, String> attributes, boolean dirty) {
  /** Copies the attributes. */
  public NamedSlot {
    attributes = Collections.unmodifiableMap(new TreeMap<>(attributes));
  }
}
