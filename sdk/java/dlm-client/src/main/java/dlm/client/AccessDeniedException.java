package dlm.client;

/** The servers reject the client's credentials, or its permissions do not allow the call. */
public class AccessDeniedException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public AccessDeniedException(String message) {
    super(message);
  }
}
