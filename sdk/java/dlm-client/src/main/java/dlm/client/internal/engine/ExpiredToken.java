package dlm.client.internal.engine;

/** The cause of a denial that a replacement of the access token would cure. */
public final class ExpiredToken extends Exception {
  private static final long serialVersionUID = 1;

  ExpiredToken() {
    super("the access token has expired", null, false, false);
  }
}
