package dlm.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.Gson;
import dlm.client.Server;
import dlm.client.internal.net.Address;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Which servers get a job's token. All libraries share the cases. */
class InheritedTokenTest {
  @TempDir static Path directory;

  record Case(String name, Map<String, String> env, String servers, String ca, boolean sent) {}

  @BeforeAll
  static void createFiles() throws IOException {
    Files.writeString(directory.resolve("ca.crt"), "one CA");
    Files.writeString(directory.resolve("copy.crt"), "one CA");
    Files.writeString(directory.resolve("other.crt"), "another CA");
  }

  static Case[] cases() throws IOException {
    String text = Files.readString(Server.ROOT.resolve("sdk/testdata/inherited-token.json"));
    return new Gson().fromJson(text, Case[].class);
  }

  /** A JVM cannot change its directory. */
  private static String withAbsolutePaths(String value) {
    return value.replaceAll("\\w+\\.crt", directory + "/$0");
  }

  @ParameterizedTest
  @MethodSource("cases")
  void tokenIsSentOrWithheld(Case test) {
    Map<String, String> environment = new HashMap<>(test.env);
    environment.replaceAll((_, value) -> withAbsolutePaths(value));
    Map<String, Path> given =
        test.ca == null ? Map.of() : Map.of(CredentialFiles.CA, directory.resolve(test.ca));
    List<Address> addresses = Address.split(test.servers).stream().map(Address::parse).toList();

    CredentialFiles files = new CredentialFiles(given, environment, addresses, false, false);
    assertEquals(test.sent, files.get(CredentialFiles.TOKEN) != null);
    assertEquals(!test.sent, files.withholdsToken());
  }
}
