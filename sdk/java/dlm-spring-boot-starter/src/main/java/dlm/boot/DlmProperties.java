package dlm.boot;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;

/**
 * The properties under {@code dlm}. An unknown one fails the start, because a misspelled address
 * could select another cluster. An empty value counts as unset. A duration without a unit is in
 * seconds. A property wins over its variable, and Boot's spelling, such as {@code
 * DLM_CLIENT_SERVERS}, overrides the property. A group does not apply to the application's own
 * bean.
 *
 * <p>Every property is in a group, so that Boot binds none of dlm's own variables. It would take
 * the fencing token {@code DLM_TOKEN} for {@code dlm.token}, and an inherited {@code
 * DLM_TOKEN_FILE} for the application's own choice.
 */
@ConfigurationProperties(prefix = "dlm", ignoreUnknownFields = false)
public record DlmProperties(
    @DefaultValue Client client, @DefaultValue Jobs jobs, @DefaultValue Keys keys) {

  /**
   * The settings of {@link dlm.client.Dlm.Builder}.
   *
   * @param servers HOST:PORT of each member. Defaults to DLM_SERVER, or 127.0.0.1:50051.
   * @param ca Path of a PEM file with the servers' CA, which enables TLS. Defaults to DLM_CA.
   * @param cert Path of a PEM file with the client's certificate. Defaults to DLM_CERT.
   * @param key Path of a PEM file with the certificate's key. Defaults to DLM_KEY.
   * @param token Access token or JWT. Wins over a token file.
   * @param tokenFile Path of a file with an access token or a JWT. Defaults to DLM_TOKEN_FILE.
   * @param label Name of this copy in "dlm locks". Defaults to program, host and process ID.
   * @param retryFor How long a call is retried while no server answers. Defaults to 30s.
   */
  public record Client(
      @DefaultValue List<String> servers,
      @Nullable String ca,
      @Nullable String cert,
      @Nullable String key,
      @Nullable String token,
      @Nullable String tokenFile,
      @Nullable String label,
      @DurationUnit(ChronoUnit.SECONDS) @Nullable Duration retryFor) {
    /** Leaves out the credentials. */
    @Override
    public String toString() {
      return "Client[servers=" + servers + ", label=" + label + "]";
    }
  }

  /**
   * The settings of the ShedLock provider.
   *
   * @param enabled Whether to create a lock provider if ShedLock is present.
   * @param namespace Required prefix of the locks, which are named NAMESPACE/JOB.
   * @param ttl TTL of all jobs' locks. By default, it follows from each job's lockAtMostFor.
   */
  public record Jobs(
      @DefaultValue("true") boolean enabled,
      @Nullable String namespace,
      @DurationUnit(ChronoUnit.SECONDS) @Nullable Duration ttl) {}

  /**
   * The settings of the lock registry.
   *
   * @param enabled Whether to create a lock registry if Spring Integration is present.
   * @param namespace Required prefix of the locks, which are named NAMESPACE/KEY.
   * @param ttl How long a lock outlives a dead copy. Defaults to the cluster's default TTL.
   */
  public record Keys(
      @DefaultValue("true") boolean enabled,
      @Nullable String namespace,
      @DurationUnit(ChronoUnit.SECONDS) @Nullable Duration ttl) {}
}
