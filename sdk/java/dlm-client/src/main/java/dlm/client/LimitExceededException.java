package dlm.client;

/** A limit or quota is reached, or the server's disk is full. The call may succeed later. */
public class LimitExceededException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public LimitExceededException(String message) {
    super(message);
  }
}
