package dlm.boot;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;

/** Forwards connections to a server, and can keep its notices from the client. */
final class Relay implements AutoCloseable {
  private static final InetAddress HOST = InetAddress.getLoopbackAddress();

  private final ServerSocket listener = new ServerSocket(0, 0, HOST);
  private volatile CompletableFuture<Boolean> requested = CompletableFuture.completedFuture(true);

  private interface Task {
    void run() throws IOException;
  }

  Relay(int port) throws IOException {
    start(() -> {
      while (!listener.isClosed()) {
        Socket client = listener.accept();
        Socket server = new Socket(HOST, port);
        start(() -> copy(client, server, () -> requested.complete(true)));
        start(() -> copy(server, client, () -> requested.join()));
      }
    });
  }

  String address() {
    return HOST.getHostAddress() + ":" + listener.getLocalPort();
  }

  void withholdUntilTheNextRequest() {
    requested = new CompletableFuture<>();
  }

  private static void start(Task task) {
    new Thread(
            () -> {
              try {
                task.run();
              } catch (IOException closed) {
                // That is how each task ends.
              }
            })
        .start();
  }

  private static void copy(Socket from, Socket to, Runnable beforeWrite) throws IOException {
    try (to) {
      byte[] buffer = new byte[4096];
      for (int n; (n = from.getInputStream().read(buffer)) > 0; ) {
        beforeWrite.run();
        to.getOutputStream().write(buffer, 0, n);
      }
    }
  }

  @Override
  public void close() throws IOException {
    requested.complete(true);
    listener.close();
  }
}
