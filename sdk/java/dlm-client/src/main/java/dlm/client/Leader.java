package dlm.client;

/**
 * The leader of an election.
 *
 * @param token its fencing token
 * @param value what it has published, such as its address
 * @param label the label of its client
 */
public record Leader(long token, String value, String label) {}
