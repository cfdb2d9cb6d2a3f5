package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.SECOND;
import static java.util.Objects.requireNonNull;

import dlm.client.Dlm;
import dlm.client.InvalidArgumentException;
import dlm.client.internal.engine.Credentials;
import dlm.client.internal.engine.Label;
import dlm.client.internal.net.Address;
import dlm.client.internal.net.Connection;
import dlm.client.internal.net.SocketConnection;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** Collects the settings, and reports their mistakes before any request. */
public final class ClientBuilder implements Dlm.Builder {
  private final Map<String, Path> files = new HashMap<>();
  private Map<String, String> environment = System.getenv();
  private EventLoop.Resolver resolver = InetAddress::getAllByName;
  private Connection.Dialer dialer = SocketConnection::new;
  private @Nullable String servers;
  private @Nullable SSLContext sslContext;
  private @Nullable String token;
  private @Nullable String label;
  private long retryFor = 30 * SECOND;

  @Override
  public Dlm.Builder servers(String... addresses) {
    servers = String.join(",", addresses);
    return this;
  }

  @Override
  public Dlm.Builder ca(Path file) {
    return file(CredentialFiles.CA, file);
  }

  @Override
  public Dlm.Builder cert(Path file) {
    return file(CredentialFiles.CERT, file);
  }

  @Override
  public Dlm.Builder key(Path file) {
    return file(CredentialFiles.KEY, file);
  }

  @Override
  public Dlm.Builder tokenFile(Path file) {
    return file(CredentialFiles.TOKEN, file);
  }

  private Dlm.Builder file(String setting, Path file) {
    files.put(setting, requireNonNull(file, setting));
    return this;
  }

  @Override
  public Dlm.Builder sslContext(SSLContext context) {
    sslContext = requireNonNull(context);
    return this;
  }

  @Override
  public Dlm.Builder token(String token) {
    this.token = requireNonNull(token);
    return this;
  }

  @Override
  public Dlm.Builder label(String label) {
    this.label = Arguments.text("the label", label);
    return this;
  }

  @Override
  public Dlm.Builder retryFor(Duration time) {
    retryFor = Arguments.positive("retryFor", time);
    return this;
  }

  @Override
  public Dlm.Builder environment(Map<String, String> variables) {
    environment = Map.copyOf(variables);
    return this;
  }

  Dlm.Builder resolver(EventLoop.Resolver resolver) {
    this.resolver = resolver;
    return this;
  }

  Dlm.Builder dialer(Connection.Dialer dialer) {
    this.dialer = dialer;
    return this;
  }

  @Override
  public Dlm build() {
    return Substitutes.find(label).orElseGet(() -> new Client(startLoop()));
  }

  EventLoop startLoop() {
    List<Address> addresses = addresses();
    boolean https = addresses.stream().anyMatch(address -> address.scheme().equals("https"));
    CredentialFiles chosen =
        new CredentialFiles(files, environment, addresses, token != null, sslContext != null);
    CredentialSource source = new CredentialSource(chosen, token, sslContext, https);
    addresses.forEach(address -> checkEncryption(address, source.current()));
    List<String> names = addresses.stream().map(Address::toString).toList();
    EventLoop loop =
        new EventLoop(
            names,
            source,
            resolver,
            dialer,
            label != null ? Label.chosen(label) : Label.byDefault(defaultLabel()),
            retryFor);
    loop.start();
    return loop;
  }

  private List<Address> addresses() {
    String variable = environment.getOrDefault("DLM_SERVER", "");
    String list =
        Objects.requireNonNullElse(servers, variable.isEmpty() ? Address.DEFAULT : variable);
    List<Address> addresses = Address.split(list).stream().map(Address::parse).toList();
    if (addresses.isEmpty()) {
      throw new InvalidArgumentException("the list of servers is empty");
    }
    return addresses;
  }

  private static void checkEncryption(Address address, Credentials credentials) {
    boolean encrypted = credentials.tls() != null;
    if (encrypted && address.scheme().equals("http")) {
      throw new InvalidArgumentException(
          "http://" + address + " is not encrypted, but the other settings ask for TLS");
    }
    if (!encrypted && credentials.token() != null && !address.isLoopback()) {
      throw new InvalidArgumentException(
          "refusing to send the access token to "
              + address
              + " without TLS: set DLM_CA, or use https://");
    }
  }

  private static String defaultLabel() {
    String command = System.getProperty("sun.java.command", "java").split(" ", 2)[0];
    String program = new File(command).getName().replaceAll("[^!-~]", "_");
    return String.format(
        Locale.ROOT, "%.40s %.64s pid %d", program, hostName(), ProcessHandle.current().pid());
  }

  /** Avoids {@code InetAddress.getLocalHost}, which waits for the name server. */
  private static String hostName() {
    try {
      return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    } catch (IOException e) {
      return System.getenv()
          .getOrDefault("HOSTNAME", System.getenv().getOrDefault("COMPUTERNAME", "unknown-host"));
    }
  }
}
