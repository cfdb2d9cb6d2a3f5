package dlm.spring;

import dlm.client.DlmException;
import dlm.client.LockLostException;
import dlm.client.Loss;

/**
 * Work under {@code @WithLock} was committed, but its lock turned out to be lost. The work may have
 * overlapped with another holder's. <b>Do not repeat it:</b> nothing was rolled back.
 *
 * <p>This is no {@link LockLostException}, so that a retry of those does not apply the work twice.
 */
public class LockLostAfterCommitException extends DlmException {
  private static final long serialVersionUID = 1;

  private final Loss loss;

  /** Creates the exception for some work, such as a method's name. */
  public LockLostAfterCommitException(String work, Loss loss) {
    super(
        "the work of "
            + work
            + " was committed, but may have overlapped with another holder's: "
            + loss.message());
    this.loss = loss;
  }

  /** Returns why the hold was lost. */
  public Loss loss() {
    return loss;
  }
}
