package dlm.client.internal.net;

import com.google.protobuf.ByteString;
import dlm.client.internal.engine.Dial;
import dlm.client.internal.engine.Disconnect;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.ServerFrame;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.Objects;
import java.util.concurrent.Executor;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;

/**
 * The framing of one connection. Only the client's own thread uses it, because an interrupt would
 * close the channel.
 */
public final class SocketConnection implements Connection {
  private static final int BUFFER_BYTES = 64 << 10;

  private final Dial dial;
  private final Listener listener;
  private final Transport transport;
  private final SelectionKey key;
  private ByteBuffer incoming = ByteBuffer.allocate(BUFFER_BYTES);
  private ByteBuffer outgoing = ByteBuffer.allocate(BUFFER_BYTES);

  public SocketConnection(Dial dial, Selector selector, Executor helpers, Listener listener)
      throws IOException {
    this.dial = dial;
    this.listener = listener;
    Address address = Address.parse(dial.endpoint.server());
    SSLContext tls = dial.credentials.tls();
    String token = dial.credentials.token();
    if (token != null && tls == null && !dial.endpoint.address().isLoopbackAddress()) {
      throw new ProtocolException(
          "refusing to send the access token to another machine without TLS");
    }
    outgoing.put(Wire.opening(token, dial.probe, dial.resume));
    SocketChannel channel = SocketChannel.open();
    try {
      channel.configureBlocking(false);
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
      transport =
          tls == null
              ? new Transport(channel)
              : new TlsTransport(channel, tls, address, helpers, () -> listener.resume(this));
      boolean connected =
          channel.connect(new InetSocketAddress(dial.endpoint.address(), address.port()));
      key =
          channel.register(
              selector, connected ? SelectionKey.OP_WRITE : SelectionKey.OP_CONNECT, this);
    } catch (IOException | RuntimeException | Error e) {
      channel.close();
      throw e;
    }
  }

  @Override
  public boolean hasRoom() {
    return key.isValid() && outgoing.position() < BUFFER_BYTES;
  }

  @Override
  public void send(ClientFrame frame) {
    byte[] message = Wire.message(Wire.FRAME, frame.toByteArray());
    outgoing = withRoom(outgoing, message.length).put(message);
    try {
      write();
    } catch (IOException e) {
      fail(e);
    }
  }

  @Override
  public void onReady() {
    try {
      boolean more = key.isValid() && transport.channel.finishConnect();
      if (!more) {
        return;
      }
      while (more && key.isValid()) {
        more = read();
        deliver();
      }
      write();
    } catch (IOException e) {
      fail(e);
    }
  }

  private boolean read() throws IOException {
    incoming = withRoom(incoming, BUFFER_BYTES / 2);
    try {
      return transport.read(incoming);
    } catch (RuntimeException e) { // from the application's trust or key manager
      throw new SSLException(e);
    }
  }

  private void write() throws IOException {
    if (!key.isValid()) {
      return;
    }
    boolean blocked;
    try {
      blocked = transport.write(outgoing.flip());
    } catch (RuntimeException e) {
      throw new SSLException(e);
    }
    outgoing.compact();
    int interest = SelectionKey.OP_READ | (blocked ? SelectionKey.OP_WRITE : 0);
    key.interestOps(transport.isBusy() ? 0 : interest);
  }

  private void deliver() throws IOException {
    int start = 0;
    while (key.isValid() && incoming.position() - start >= Wire.HEADER_BYTES) {
      byte kind = incoming.get(start);
      int length = incoming.getInt(start + 1);
      checkHeader(kind, length);
      int bodyStart = start + Wire.HEADER_BYTES;
      if (incoming.position() - bodyStart < length) {
        break;
      }
      ByteBuffer body = incoming.slice(bodyStart, length);
      start = bodyStart + length;
      if (kind == Wire.FRAME) {
        listener.onFrame(dial, ServerFrame.parseFrom(body));
      } else {
        end(Wire.end(ByteString.copyFrom(body)));
      }
    }
    if (start > 0) {
      incoming.flip().position(start).compact();
    }
  }

  private static void checkHeader(byte kind, int length) throws ProtocolException {
    if (kind != Wire.FRAME && kind != Wire.END) {
      throw new ProtocolException(
          "the reply is not dlm's protocol; this client does not work through HTTP proxies");
    }
    if (length < 0 || length > Wire.MAX_MESSAGE_BYTES) {
      throw new ProtocolException("the server's message exceeds 4 MiB");
    }
  }

  /** Grows a buffer for a large message, and shrinks it afterwards. */
  private static ByteBuffer withRoom(ByteBuffer buffer, int bytes) {
    boolean oversized = buffer.position() == 0 && buffer.capacity() > BUFFER_BYTES;
    if (buffer.remaining() >= bytes && !oversized) {
      return buffer;
    }
    return ByteBuffer.allocate(Math.max(BUFFER_BYTES, 2 * buffer.position() + bytes))
        .put(buffer.flip());
  }

  private void fail(IOException e) {
    String message = Objects.requireNonNullElse(e.getMessage(), e.toString());
    end(
        e instanceof SSLException
            ? new Disconnect(Disconnect.Kind.TLS, "TLS failed: " + message)
            : new Disconnect(Disconnect.Kind.BROKEN, message));
  }

  private void end(Disconnect why) {
    close();
    listener.onEnd(dial, why);
  }

  @Override
  public void close() {
    try {
      transport.channel.close();
    } catch (IOException ignored) {
      // The descriptor is released all the same.
    }
  }
}
