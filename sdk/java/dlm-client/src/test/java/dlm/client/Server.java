package dlm.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;

/** A real server process, from {@code make build}. */
public final class Server implements AutoCloseable {
  public static final Path ROOT = Path.of("../../..").toAbsolutePath().normalize();
  private static final Set<Socket> RESERVATIONS = ConcurrentHashMap.newKeySet();

  public final int port;
  public final String address;
  private final Path directory;
  private final ProcessBuilder command;
  private Process process;

  public Server(Path directory, String flags) throws Exception {
    this(directory, flags, "");
  }

  /** A server with TLS needs an operator: the flags of dlm with which it is bootstrapped. */
  public Server(Path directory, String flags, String operator) throws Exception {
    this.directory = directory;
    port = reservePort();
    address = "127.0.0.1:" + port;
    command =
        command(directory, "server --data data-" + port + " --listen " + address + " " + flags);
    start(operator);
  }

  /** Linux gives the port of a bound socket to no other program, but lets a server ask for it. */
  private static int reservePort() throws Exception {
    Socket socket = new Socket();
    RESERVATIONS.add(socket); // the garbage collector would close it
    socket.setReuseAddress(true);
    socket.bind(null);
    return socket.getLocalPort();
  }

  public void start() throws Exception {
    start("");
  }

  private void start(String operator) throws Exception {
    Path log = directory.resolve(port + ".log");
    process = command.redirectOutput(log.toFile()).start();
    if (!operator.isEmpty()) {
      dlm("members bootstrap --connect-timeout 1m" + operator);
    }
    until(() -> {
      String text = Files.readString(log);
      assertTrue(process.isAlive(), text);
      return text.contains("msg=serving ");
    });
  }

  public Dlm.Builder client() {
    return Dlm.builder().environment(Map.of()).servers(address);
  }

  public String dlm(String arguments) throws Exception {
    return run(directory, "dlm " + arguments + " --server " + address);
  }

  /** Runs a command line, whose words are separated by spaces, and returns its output. */
  public static String run(Path directory, String line) throws Exception {
    Process process = command(directory, line).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals(0, process.waitFor(), line + ": " + output);
    return output;
  }

  private static ProcessBuilder command(Path directory, String line) {
    String[] words = line.split(" ");
    if (Set.of("dlm", "server").contains(words[0])) {
      words[0] = ROOT.resolve("bin").resolve(words[0]).toString();
    }
    ProcessBuilder command =
        new ProcessBuilder(words).directory(directory.toFile()).redirectErrorStream(true);
    command.environment().keySet().removeIf(name -> name.startsWith("DLM_"));
    return command;
  }

  /** Waits for a condition. The test's own timeout ends the wait. */
  public static void until(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(10);
    }
  }

  @Override
  public void close() {
    process.destroyForcibly().onExit().join();
  }
}
