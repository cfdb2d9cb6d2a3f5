package dlm.client;

/** The client's addresses belong to different clusters, which would each grant the same lock. */
public class ClusterMismatchException extends DlmException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with a message for people. */
  public ClusterMismatchException(String message) {
    super(message);
  }
}
