package dlm.client;

/**
 * Others had the lock for as long as the caller would wait. The message has the server's words for
 * what was in the way, such as a holder's label.
 */
public class NotAcquiredException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public NotAcquiredException(String message) {
    super(message);
  }
}
