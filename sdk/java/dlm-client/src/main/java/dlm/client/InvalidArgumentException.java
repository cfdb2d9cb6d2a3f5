package dlm.client;

/** A setting, name or option is wrong, or conflicts with those of the lock's other users. */
public class InvalidArgumentException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public InvalidArgumentException(String message) {
    super(message);
  }
}
