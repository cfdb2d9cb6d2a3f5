package dlm.client;

/** The TLS handshake fails with every server, for example because of an unknown CA. */
public class TlsException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public TlsException(String message) {
    super(message);
  }
}
