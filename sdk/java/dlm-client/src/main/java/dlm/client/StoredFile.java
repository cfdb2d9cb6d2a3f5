package dlm.client;

/**
 * A file on the servers.
 *
 * @param name its name
 * @param lock the lock whose holder may change it
 * @param size its length in bytes
 */
public record StoredFile(String name, String lock, long size) {}
