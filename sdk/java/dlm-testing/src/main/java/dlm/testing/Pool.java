package dlm.testing;

import java.util.BitSet;

/** The definition of a pool. A disabled slot may lie beyond the size. */
final class Pool {
  static final int MAX_SLOTS = 1000;

  final BitSet disabled = new BitSet();
  int size;

  int inServiceBelow(long bound) {
    int end = (int) Math.min(size, bound);
    return end - disabled.get(0, end).cardinality();
  }

  boolean isPaused() {
    return inServiceBelow(size) == 0;
  }
}
