package dlm.client.internal;

import dlm.client.InvalidArgumentException;
import dlm.client.internal.engine.Credentials;
import dlm.client.internal.net.Pem;
import dlm.client.internal.net.TextFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** Loads the credentials, and again when their files change. One thread uses it at a time. */
final class CredentialSource {
  private static final Pattern ACCESS_TOKEN = Pattern.compile("dlm_[!-~]{1,4092}");
  private static final Pattern JWT = Pattern.compile("e[wy][\\w-]*\\.[\\w-]*\\.[\\w-]*");
  private static final int MAX_JWT_BYTES = 8 << 10;

  private record PemFiles(@Nullable TextFile ca, @Nullable TextFile cert, @Nullable TextFile key) {}

  private final CredentialFiles files;
  private final @Nullable Path tokenFile;
  private final boolean usesPem;
  private @Nullable PemFiles loaded;
  private @Nullable String token;
  private @Nullable SSLContext tls;
  private List<String> lastProblems = List.of();

  CredentialSource(
      CredentialFiles files, @Nullable String token, @Nullable SSLContext tls, boolean https) {
    this.files = files;
    this.token = token == null ? null : checkToken("the token", token);
    this.tls = tls;
    tokenFile = token == null ? files.get(CredentialFiles.TOKEN) : null;
    usesPem = tls == null && (https || files.wantsTls());
    if (tls == null
        && files.get(CredentialFiles.KEY) != null
        && files.get(CredentialFiles.CERT) == null) {
      throw new InvalidArgumentException("a key (DLM_KEY) needs its certificate (DLM_CERT)");
    }
    if (tokenFile != null && isToken(tokenFile.toString().strip()) && !Files.exists(tokenFile)) {
      throw new InvalidArgumentException(
          "the token file (DLM_TOKEN_FILE) does not exist, and its name looks like a token");
    }
    loadToken();
    loadPem();
  }

  Credentials current() {
    return new Credentials(token, tls, files.withholdsToken());
  }

  boolean canChange() {
    return usesPem || tokenFile != null;
  }

  /** Reads the files again. An unusable file is reported once, and changes nothing. */
  void reload(Consumer<String> warn) {
    List<String> problems = new ArrayList<>();
    for (Runnable load : List.<Runnable>of(this::loadToken, this::loadPem)) {
      try {
        load.run();
      } catch (InvalidArgumentException e) {
        problems.add(
            "cannot reload the credentials; still using the previous ones: " + e.getMessage());
      }
    }
    if (!problems.equals(lastProblems)) {
      problems.forEach(warn);
    }
    lastProblems = problems;
  }

  private void loadToken() {
    if (tokenFile != null && (token == null || !isPipe(tokenFile))) {
      token = checkToken(tokenFile.toString(), TextFile.read(tokenFile).text());
    }
  }

  /** A pipe can be read only once. */
  private static boolean isPipe(Path path) {
    return Files.exists(path) && !Files.isRegularFile(path);
  }

  private void loadPem() {
    if (!usesPem) {
      return;
    }
    PemFiles found =
        new PemFiles(
            read(CredentialFiles.CA), read(CredentialFiles.CERT), read(CredentialFiles.KEY));
    if (!found.equals(loaded)) {
      loaded = found;
      try {
        tls = Pem.context(found.ca, found.cert, found.key);
      } catch (Error e) {
        loaded = null; // the files are not at fault
        throw e;
      }
    }
  }

  private @Nullable TextFile read(String setting) {
    Path path = files.get(setting);
    return path == null ? null : TextFile.read(path);
  }

  private static boolean isToken(String text) {
    return ACCESS_TOKEN.matcher(text).matches() || JWT.matcher(text).matches();
  }

  /** The messages never quote the text, which may be another secret. */
  private static String checkToken(String source, String text) {
    String word = text.strip();
    if (!isToken(word)) {
      throw new InvalidArgumentException(
          source + ": malformed access token: expected one word that starts with dlm_, or a JWT");
    }
    if (word.length() > MAX_JWT_BYTES) {
      throw new InvalidArgumentException(
          source + ": the JWT has " + word.length() + " bytes; the limit is " + MAX_JWT_BYTES);
    }
    return word;
  }
}
