package dlm.client;

/** No server answered in time. A write may or may not have taken effect. */
public class UnavailableException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public UnavailableException(String message) {
    super(message);
  }
}
