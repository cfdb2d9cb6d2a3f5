package dlm.client.internal.net;

import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.concurrent.Executor;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;

/** TLS over a socket that never blocks. Reads and writes both advance the handshake. */
final class TlsTransport extends Transport {
  private final SSLEngine tls;
  private final Executor helpers;
  private final Runnable resume;
  private final ByteBuffer incoming;
  private final ByteBuffer outgoing;
  private volatile boolean busy;

  TlsTransport(
      SocketChannel channel, SSLContext context, Address address, Executor helpers, Runnable resume)
      throws SSLException {
    super(channel);
    this.helpers = helpers;
    this.resume = resume;
    tls = context.createSSLEngine(address.host().replaceFirst("\\.$", ""), address.port());
    tls.setUseClientMode(true);
    SSLParameters parameters = tls.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    parameters.setApplicationProtocols(new String[] {"dlm"});
    tls.setSSLParameters(parameters);
    incoming = ByteBuffer.allocate(2 * tls.getSession().getPacketBufferSize());
    outgoing = ByteBuffer.allocate(incoming.capacity()).flip();
    tls.beginHandshake();
  }

  @Override
  boolean isBusy() {
    return busy;
  }

  @Override
  boolean read(ByteBuffer into) throws IOException {
    if (delegate()) {
      return false;
    }
    if (tls.getHandshakeStatus() == HandshakeStatus.NEED_WRAP) {
      return !write(ByteBuffer.allocate(0));
    }
    if (incoming.position() == 0 && fill(incoming) == 0) {
      return false;
    }
    SSLEngineResult result = tls.unwrap(incoming.flip(), into);
    incoming.compact();
    return switch (result.getStatus()) {
      case OK -> incoming.position() > 0 || result.bytesProduced() == 0;
      case BUFFER_UNDERFLOW -> fill(incoming) > 0;
      case BUFFER_OVERFLOW -> throw new ProtocolException("a TLS record is too large");
      case CLOSED -> throw new EOFException("the server closed the connection");
    };
  }

  @Override
  boolean write(ByteBuffer from) throws IOException {
    while (!super.write(outgoing)) {
      if (delegate() || !canWrap(from)) {
        return false;
      }
      SSLEngineResult result = tls.wrap(from, outgoing.clear());
      outgoing.flip();
      if (result.getStatus() != SSLEngineResult.Status.OK) {
        throw new EOFException("the TLS connection has ended");
      }
    }
    return true;
  }

  private boolean canWrap(ByteBuffer from) {
    HandshakeStatus status = tls.getHandshakeStatus();
    return status == HandshakeStatus.NEED_WRAP
        || (status == HandshakeStatus.NOT_HANDSHAKING && from.hasRemaining());
  }

  /**
   * Leaves the handshake's tasks to another thread, because a trust manager may block. Returns
   * whether one is running.
   */
  private boolean delegate() {
    if (busy) {
      return true;
    }
    Runnable task = tls.getDelegatedTask();
    if (task == null) {
      return false;
    }
    busy = true;
    helpers.execute(() -> {
      try {
        task.run();
      } finally {
        busy = false;
        resume.run();
      }
    });
    return true;
  }
}
