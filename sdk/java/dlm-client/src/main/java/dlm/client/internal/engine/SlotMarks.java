package dlm.client.internal.engine;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.v1.Dlm.Ending;
import org.jspecify.annotations.Nullable;

/** What a holder has said about its named slots, for its release. Any thread may set a mark. */
public final class SlotMarks {
  private static final int MAX_WHY_BYTES = 256;

  private volatile boolean clean;
  private volatile @Nullable String whyDisabled;

  public void markClean() {
    clean = true;
  }

  /** Cuts the explanation between two characters, because a longer one would fail the release. */
  public void markDisabled(String why) {
    byte[] bytes = why.getBytes(UTF_8);
    int end = Math.min(bytes.length, MAX_WHY_BYTES);
    while (end < bytes.length && isContinuation(bytes[end])) {
      end--;
    }
    whyDisabled = new String(bytes, 0, end, UTF_8);
  }

  private static boolean isContinuation(byte utf8) {
    return (utf8 & 0xc0) == 0x80;
  }

  /** Starts an ending with the marks. A lost hold leaves its slots dirty. */
  Ending.Builder newEnding(boolean lost) {
    Ending.Builder ending = Ending.newBuilder().setClean(clean && !lost);
    String why = whyDisabled;
    return why == null ? ending : ending.setDisable(true).setWhy(why);
  }
}
