package dlm.client.internal.engine;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Open;
import dlm.v1.Dlm.Reason;

/** The label of a client's sessions. One that the user has not chosen must not fail an acquire. */
public final class Label {
  private final boolean chosen;
  private String text;

  private Label(String text, boolean chosen) {
    this.text = text;
    this.chosen = chosen;
  }

  public static Label chosen(String text) {
    return new Label(text, true);
  }

  public static Label byDefault(String text) {
    return new Label(text, false);
  }

  String text() {
    return text;
  }

  /** Drops leading words if the label has failed an open, and returns whether to open again. */
  boolean shortenAfter(Open sent, Answer answer) {
    boolean overLimit = answer.getReason() == Reason.REASON_INVALID && answer.getLimit() > 0;
    if (chosen || !overLimit || sent.getLabelBytes().size() <= answer.getLimit()) {
      return false;
    }
    while (text.getBytes(UTF_8).length > answer.getLimit()) {
      text = text.replaceFirst("[^ ]* ?", "");
    }
    return true;
  }
}
