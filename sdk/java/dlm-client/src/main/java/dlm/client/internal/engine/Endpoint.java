package dlm.client.internal.engine;

import java.net.InetAddress;

/** One IP address of a listed server. */
public record Endpoint(String server, InetAddress address) {}
