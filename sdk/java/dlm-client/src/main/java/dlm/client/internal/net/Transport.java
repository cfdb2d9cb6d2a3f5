package dlm.client.internal.net;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;

/** A byte stream that never blocks. This class is plain TCP. */
class Transport {
  final SocketChannel channel;

  Transport(SocketChannel channel) {
    this.channel = channel;
  }

  /**
   * Reads into a buffer with room for a TLS record. Returns whether to read again without waiting
   * for the socket.
   */
  boolean read(ByteBuffer into) throws IOException {
    fill(into);
    return false;
  }

  /** Writes what it can, and returns whether the rest waits for room in the socket. */
  boolean write(ByteBuffer from) throws IOException {
    if (from.hasRemaining()) {
      channel.write(from);
    }
    return from.hasRemaining();
  }

  /** Returns whether another thread is working on the handshake. */
  boolean isBusy() {
    return false;
  }

  final int fill(ByteBuffer into) throws IOException {
    int count = channel.read(into);
    if (count < 0) {
      throw new EOFException("the server closed the connection");
    }
    return count;
  }
}
