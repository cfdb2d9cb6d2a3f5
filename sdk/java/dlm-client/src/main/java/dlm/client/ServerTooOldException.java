package dlm.client;

/** The servers need an upgrade. */
public class ServerTooOldException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public ServerTooOldException(String message) {
    super(message);
  }
}
