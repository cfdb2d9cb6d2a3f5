package dlm.client;

/**
 * A hold was lost, so work under it may have overlapped with another holder's. Calls of a closed
 * client also fail with this exception, and {@link Loss.Cause#CLIENT_CLOSED}.
 */
public class LockLostException extends DlmException {
  private static final long serialVersionUID = 1;

  private final Loss loss;

  /** Creates the exception for a loss. */
  public LockLostException(Loss loss) {
    super(loss.message());
    this.loss = loss;
  }

  /** Returns why the hold was lost. */
  public Loss loss() {
    return loss;
  }
}
