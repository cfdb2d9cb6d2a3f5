package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.LockState;
import dlm.client.Server;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;

/** Checks which credentials reach a real server, and how its answers count as health. */
@Tag("servers")
class SecuredServerTest {
  private static final String ADMIN =
      " --ca certs/ca.crt --cert certs/admin.crt --key certs/admin.key";
  @TempDir static Path directory;
  private static Server server;

  @BeforeAll
  static void startServer() throws Exception {
    for (String arguments :
        List.of(
            "ca", "ca --dir other", "issue server --host 127.0.0.1", "issue admin", "issue shop")) {
      Server.run(directory, "dlm certs " + arguments);
    }
    server =
        new Server(
            directory,
            "--tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt",
            ADMIN);
    server.dlm("rights token cron --file cron" + ADMIN);
    server.dlm("rights token web --file web" + ADMIN);
    Files.writeString(file("rights"), "admin operate\n* acquire shop/*\n");
    server.dlm("rights set rights --keep-tokens --yes" + ADMIN);
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  private static Path file(String name) {
    return directory.resolve(name);
  }

  /** An application that {@code dlm lock} has started with the access token of cron. */
  private static ApplicationContextRunner inJob(String... properties) {
    Map<String, Object> variables =
        Map.of(
            "DLM_SERVER",
            server.address,
            "DLM_CA",
            file("certs/ca.crt").toString(),
            "DLM_TOKEN_FILE",
            file("cron").toString(),
            "DLM_INHERITED_CLUSTER",
            "ca=%s&token-file=%s".formatted(file("certs/ca.crt"), file("cron")),
            "DLM_LOCK",
            "deploy",
            "DLM_TOKEN",
            "17");
    return Contexts.application(variables)
        .withPropertyValues("management.health.dlm.enabled=true")
        .withPropertyValues(properties);
  }

  private static LockState.Holder holderIn(ApplicationContextRunner application) {
    List<LockState.Holder> holders = new ArrayList<>();
    application.run(context -> {
      Dlm dlm = context.getBean(Dlm.class);
      try (Hold hold = dlm.lock("shop/a").acquire()) {
        holders.addAll(dlm.lookup("shop/a").holders());
      }
    });
    return holders.get(0);
  }

  @Test
  void variablesApplyWherePropertiesAreUnsetOrEmpty() {
    assertThat(holderIn(inJob()).principal()).isEqualTo("cron");
    assertThat(holderIn(inJob("dlm.client.servers=", "dlm.client.token-file=")).principal())
        .isEqualTo("cron");
  }

  @Test
  void ownCredentialsReplaceAnInheritedToken() throws Exception {
    var withCert =
        inJob(
            "dlm.client.cert=" + file("certs/shop.crt"),
            "dlm.client.key=" + file("certs/shop.key"));
    assertThat(holderIn(withCert).principal()).isEqualTo("shop");
    var withToken = inJob("dlm.client.token=" + Files.readString(file("web")).strip());
    assertThat(holderIn(withToken).principal()).isEqualTo("web");
  }

  @Test
  void propertiesWinOverVariables() {
    var application =
        Contexts.application(
                Map.of("DLM_SERVER", ",", "DLM_CA", "missing", "DLM_TOKEN_FILE", "missing"))
            .withPropertyValues(
                "dlm.client.servers[0]=" + server.address,
                "dlm.client.ca=" + file("certs/ca.crt"),
                "dlm.client.token-file=" + file("web"),
                "dlm.client.label=copy-1");
    LockState.Holder holder = holderIn(application);
    assertThat(holder.principal()).isEqualTo("web");
    assertThat(holder.label()).isEqualTo("copy-1");
  }

  @Test
  void healthFollowsAnOutage() {
    inJob()
        .run(context -> {
          assertThat(answeredHealth(context)).startsWith("UP");
          server.close();
          String duringOutage = Contexts.health(context);
          server.start();
          assertThat(duringOutage).startsWith("DOWN");
          Server.until(() -> Contexts.health(context).startsWith("UP"));
        });
  }

  @Test
  void deniedLookupIsNotDown() {
    inJob("dlm.keys.namespace=other")
        .run(context ->
            assertThat(answeredHealth(context)).startsWith("UNKNOWN").contains("other/health"));
  }

  @Test
  void healthSkipsAnEmptyNamespace() {
    inJob("dlm.keys.enabled=false", "dlm.keys.namespace=")
        .run(context -> assertThat(answeredHealth(context)).startsWith("UP"));
  }

  @Test
  void unusableCredentialsAreNotUp() {
    inJob("dlm.client.token=dlm_unknown")
        .run(context -> assertThat(answeredHealth(context)).startsWith("UNKNOWN"));
    inJob("dlm.client.ca=" + file("other/ca.crt"))
        .run(context -> assertThat(answeredHealth(context)).startsWith("DOWN"));
  }

  /** Repeats checks that time out, which they may on a slow machine. */
  private static String answeredHealth(ApplicationContext context) {
    String health;
    do {
      health = Contexts.health(context);
    } while (health.contains("has not answered within"));
    return health;
  }
}
