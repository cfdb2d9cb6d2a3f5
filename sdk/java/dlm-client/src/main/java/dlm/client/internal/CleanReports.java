package dlm.client.internal;

import java.util.BitSet;

/**
 * Records which entries into one {@link ThreadLock} have called {@code markClean}. They share one
 * hold, so a call counts for the innermost open entry.
 */
final class CleanReports {
  private final CountedHold hold;

  /** The open entries that have reported, by depth. */
  private final BitSet reported = new BitSet(0);

  private int depth;

  /** Counts the first entry. */
  CleanReports(CountedHold hold) {
    this.hold = hold;
    hold.onEntry();
  }

  synchronized void onReentry() {
    depth++;
    hold.onEntry();
  }

  synchronized void onInnerUnlock() {
    reported.clear(depth);
    depth--;
  }

  synchronized void report() {
    if (!reported.get(depth)) {
      reported.set(depth);
      hold.reportClean();
    }
  }
}
