package dlm.client.internal;

import static dlm.client.Server.until;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.Gson;
import dlm.client.AccessDeniedException;
import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.Server;
import dlm.client.TlsException;
import dlm.client.internal.net.Pem;
import dlm.client.internal.net.TextFile;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Names, TLS and credentials, against a server with mutual TLS. */
@Tag("servers")
class ConnectionTest {
  private static final String ADMIN =
      " --ca certs/ca.crt --cert certs/admin.crt --key certs/admin.key";
  @TempDir static Path directory;
  private static Server server;

  @BeforeAll
  static void startServer() throws Exception {
    for (String arguments :
        List.of(
            "ca",
            "ca --dir other",
            "issue server --host locks.test,127.0.0.1",
            "issue admin",
            "issue own")) {
      Server.run(directory, "dlm certs " + arguments);
    }
    Files.writeString(file("own.pem"), bundle("own"));
    server =
        new Server(
            directory,
            "--tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt",
            ADMIN);
    server.dlm("rights token cron --file token" + ADMIN);
    server.dlm("rights token shop --file shop-token" + ADMIN);
    // A quota gives sessions owners.
    Files.writeString(
        file("rights"),
        server.dlm("rights" + ADMIN) + "* acquire,append *\n* quota sessions=1000\n");
    server.dlm("rights set rights" + ADMIN);
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  private static Path file(String name) {
    return directory.resolve(name);
  }

  private static String bundle(String name) throws IOException {
    return Files.readString(file("certs/" + name + ".crt"))
        + Files.readString(file("certs/" + name + ".key"));
  }

  private static Dlm.Builder trusting() {
    return server.client().ca(file("certs/ca.crt"));
  }

  private static String principal(Dlm dlm) throws InterruptedException {
    try (Hold hold = dlm.lock(UUID.randomUUID().toString()).acquire()) {
      return dlm.lookup(hold.name()).holders().get(0).principal();
    }
  }

  private static String principal(Dlm.Builder builder) throws InterruptedException {
    try (Dlm dlm = builder.build()) {
      return principal(dlm);
    }
  }

  record Precedence(
      String name, Map<String, String> env, Map<String, String> options, String client) {}

  static Precedence[] precedence() throws IOException {
    return new Gson()
        .fromJson(
            Files.readString(Server.ROOT.resolve("sdk/testdata/credentials.json")),
            Precedence[].class);
  }

  @ParameterizedTest
  @MethodSource
  void precedence(Precedence test) throws Exception {
    // A JVM cannot change its directory, so the paths become absolute.
    Map<String, String> environment = new HashMap<>(test.env);
    environment.replaceAll((name, value) ->
        name.equals("DLM_INHERITED_CLUSTER")
            ? value.replaceAll("=(?!%2F)", "=" + file("") + "/")
            : file(value).toString());
    environment.put("DLM_SERVER", server.address);
    Dlm.Builder builder = trusting().environment(environment);
    Map<String, Consumer<Path>> setters =
        Map.of("cert", builder::cert, "key", builder::key, "tokenFile", builder::tokenFile);
    test.options.forEach((option, path) -> setters.get(option).accept(file(path)));
    assertEquals(test.client, principal(builder));
  }

  /** A client in a job of a cluster with other addresses, and with the given CA. */
  private static Dlm.Builder inJobWithCa(String ca) {
    String record = "address=job.test:1&ca=%s&token-file=%s".formatted(file(ca), file("token"));
    return trusting()
        .environment(
            Map.of("DLM_INHERITED_CLUSTER", record, "DLM_TOKEN_FILE", file("token").toString()));
  }

  private static void assertWithheld(Dlm.Builder builder) {
    String message =
        assertThrows(AccessDeniedException.class, () -> principal(builder)).getMessage();
    assertTrue(message.contains("inherited access token was withheld"), message);
  }

  @Test
  void inheritedTokenGoesOnlyToItsCluster() throws Exception {
    assertEquals("cron", principal(inJobWithCa("certs/ca.crt")));
    assertWithheld(inJobWithCa("other/ca.crt"));
    assertEquals("cron", principal(inJobWithCa("other/ca.crt").tokenFile(file("token"))));

    SSLContext own = Pem.context(TextFile.read(file("certs/ca.crt")), null, null);
    assertWithheld(inJobWithCa("certs/ca.crt").sslContext(own));
  }

  @ParameterizedTest
  @CsvSource({
    "genrsa -traditional, BEGIN RSA PRIVATE",
    "ecparam -genkey -name secp384r1, BEGIN EC PRIVATE",
    "genpkey -algorithm ed25519, BEGIN PRIVATE"
  })
  void keyFormats(String generate, String header) throws Exception {
    Server.run(directory, "openssl " + generate + " -out user.key");
    Server.run(
        directory,
        "openssl req -x509 -subj /CN=user -key user.key -CA certs/ca.crt -CAkey certs/ca.key"
            + " -addext basicConstraints=CA:FALSE -out user.crt");
    String key = Files.readString(file("user.key"));
    assertTrue(key.contains(header));
    Files.writeString(file("user.key"), "\uFEFF" + key.replace("\n", "\r\n"), UTF_16LE);
    assertEquals("user", principal(trusting().cert(file("user.crt")).key(file("user.key"))));
  }

  @Test
  void largeMessagesCrossAnSslContext() throws Exception {
    SSLContext context =
        Pem.context(TextFile.read(file("certs/ca.crt")), TextFile.read(file("own.pem")), null);
    byte[] data = new byte[1 << 20];
    new Random(1).nextBytes(data);
    try (Dlm dlm = server.client().sslContext(context).build();
        Hold hold = dlm.lock("large").acquire()) {
      hold.append("large", data);
      assertArrayEquals(data, dlm.read("large").readAllBytes());
    }
  }

  @Test
  void mistakesInSettingsNameTheirCause() throws Exception {
    Server.run(
        directory,
        "openssl pkey -in certs/own.key -aes128 -passout pass:secret -out encrypted.key");
    Map.of(
            "do not match",
            trusting().cert(file("certs/own.crt")).key(file("certs/admin.key")),
            "is encrypted",
            trusting().cert(file("certs/own.crt")).key(file("encrypted.key")),
            "no private key",
            trusting().cert(file("certs/own.crt")),
            "no certificate",
            trusting().ca(file("token")),
            "cannot read",
            trusting().tokenFile(file("missing")),
            "malformed access token",
            trusting().tokenFile(file("own.pem")),
            "without TLS",
            server.client().servers("locks.test:1").token("dlm_secret"),
            "expected HOST:PORT",
            server.client().servers("locks.test"))
        .forEach((cause, builder) -> {
          String message =
              assertThrows(InvalidArgumentException.class, builder::build).getMessage();
          assertTrue(message.contains(cause), message);
        });
  }

  @Test
  void refusalForMissingCredentialsNamesTheSettings() {
    for (Dlm.Builder builder : List.of(trusting(), server.client())) {
      String message =
          assertThrows(AccessDeniedException.class, () -> principal(builder)).getMessage();
      assertTrue(message.contains("Dlm.builder()") && message.contains("DLM_CERT"), message);
    }
  }

  @Test
  void rejectionsAreNotRetried() {
    assertThrows(AccessDeniedException.class, () -> principal(trusting()));
    assertThrows(AccessDeniedException.class, () -> principal(trusting().token("dlm_unknown")));
    assertThrows(AccessDeniedException.class, () -> principal(server.client()));
    assertThrows(TlsException.class, () -> principal(trusting().ca(file("other/ca.crt"))));
    assertThrows(
        TlsException.class,
        () -> principal(named("wrong.test", host -> InetAddress.getAllByName("127.0.0.1"))));
  }

  @Test
  void replacedCredentialsTakeOverOnceTheEarlierNameIsIdle() throws Exception {
    Path token = Files.copy(file("token"), file("replaced-token"));
    replace(trusting().tokenFile(token), token, Files.readString(file("shop-token")), "shop");
    Path cert = Files.copy(file("own.pem"), file("replaced.pem"));
    replace(trusting().cert(cert), cert, bundle("admin"), "admin");
  }

  private static void replace(Dlm.Builder builder, Path file, String content, String principal)
      throws Exception {
    try (Dlm dlm = builder.build()) {
      try (Hold hold = dlm.lock(principal).acquire()) {
        Files.writeString(file, content);
        for (int i = 0; i < 30; i++) {
          assertEquals(i, hold.append(principal, new byte[1]));
          Thread.sleep(50);
        }
      }
      until(() -> principal(dlm).equals(principal));
    }
  }

  private static Dlm.Builder named(String host, EventLoop.Resolver resolver) {
    return ((ClientBuilder) trusting())
        .resolver(resolver)
        .servers(host + ":" + server.port)
        .cert(file("own.pem"));
  }

  @Test
  void triesEveryAddressAndKeepsThemThroughADnsOutage() throws Exception {
    AtomicBoolean outage = new AtomicBoolean();
    EventLoop.Resolver resolver =
        host -> {
          if (outage.get()) {
            throw new UnknownHostException(host);
          }
          return new InetAddress[] {
            InetAddress.getByName("127.0.0.2"), InetAddress.getByName("127.0.0.1")
          };
        };
    // The first address accepts connections, and never answers.
    try (ServerSocket silent =
            new ServerSocket(server.port, 50, InetAddress.getByName("127.0.0.2"));
        Dlm dlm = named("locks.test", resolver).build();
        Hold hold = dlm.lock("dns").ttl(Duration.ofHours(1)).acquire()) {
      outage.set(true);
      server.close();
      server.start();
      assertEquals(0, hold.append("dns", new byte[1]));
    }
  }
}
