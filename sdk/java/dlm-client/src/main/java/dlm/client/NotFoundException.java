package dlm.client;

/** The pool or file does not exist. */
public class NotFoundException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public NotFoundException(String message) {
    super(message);
  }
}
