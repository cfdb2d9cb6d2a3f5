package dlm.client;

/** The base of this library's exceptions. */
public class DlmException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public DlmException(String message) {
    super(message);
  }
}
