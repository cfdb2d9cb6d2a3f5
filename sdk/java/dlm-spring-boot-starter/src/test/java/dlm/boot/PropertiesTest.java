package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dlm.client.Server;
import dlm.testing.FakeCluster;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;

class PropertiesTest {
  /** What dlm reads or exports, and what Kubernetes sets for services named like it. */
  private static final String VARIABLES =
      """
      SERVER CA CERT KEY TOKEN_FILE LABEL CLUSTER CLUSTERS_FILE INHERITED_CLUSTER
      LOCK TOKEN SESSION SLOTS HELD HOLD GUARDED_SESSION SERVER_DATA SERVER_LISTEN
      PORT SERVICE_HOST CLIENT_PORT CLIENT_SERVICE_HOST
      """;

  private static DlmProperties bind(Map<String, Object> variables, String... properties) {
    List<DlmProperties> bound = new ArrayList<>();
    Contexts.application(variables)
        .withBean(FakeCluster.class)
        .withPropertyValues(properties)
        .run(context -> bound.add(context.getBean(DlmProperties.class)));
    return bound.get(0);
  }

  @Test
  void bindsNoVariableOfDlm() {
    Map<String, Object> variables = new HashMap<>();
    for (String name : VARIABLES.split("\\s+")) {
      variables.put("DLM_" + name, "17");
    }
    assertThat(bind(variables)).isEqualTo(bind(Map.of()));
  }

  @Test
  void bindsTheVariablesOfItsProperties() {
    DlmProperties bound = bind(Map.of("DLM_CLIENT_SERVERS", "a:1,b:1", "DLM_KEYS_TTL", "45"));
    assertThat(bound.client().servers()).containsExactly("a:1", "b:1");
    assertThat(bound.keys().ttl()).hasSeconds(45);
  }

  @Test
  void takesAnEmptyValueAsUnset() {
    DlmProperties empty =
        bind(
            Map.of("DLM_KEYS_ENABLED", ""),
            "dlm.client.servers=",
            "dlm.client.retry-for=",
            "dlm.jobs.enabled=",
            "dlm.jobs.ttl=",
            "dlm.keys.ttl=${TTL:}");
    assertThat(empty).isEqualTo(bind(Map.of()));
  }

  @Test
  void printsNoToken() {
    assertThat(bind(Map.of(), "dlm.client.token=secret").toString()).doesNotContain("secret");
  }

  @ParameterizedTest
  @CsvSource({"jobs, keys", "keys, jobs"})
  void guessesNoNamespace(String given, String missing) {
    Contexts.unconfigured(Map.of())
        .withPropertyValues("spring.application.name=shop", "dlm." + given + ".namespace=shop")
        .run(context ->
            assertThat(context)
                .getFailure()
                .hasStackTraceContaining("dlm." + missing + ".namespace is not set"));
  }

  @ParameterizedTest
  @CsvSource({
    "dlm.server=a:1, left unbound",
    "dlm.client.server=a:1, left unbound",
    "dlm.client.ca=missing.crt, missing.crt",
    "dlm.client.retry-for=0, must be positive",
    "dlm.jobs.namespace=, is not set",
    "dlm.jobs.namespace=${STAGE}/jobs, unresolved placeholder",
    "dlm.jobs.ttl=0, must be positive",
    "dlm.keys.ttl=-1s, must be positive"
  })
  void failsTheStart(String property, String message) {
    Contexts.application(Map.of())
        .withPropertyValues(property)
        .run(context -> assertThat(context).getFailure().hasStackTraceContaining(message));
  }

  @Test
  void describesEveryPropertyForEditorsAndInTheGuide() throws Exception {
    Path metadata = Path.of("target/classes/META-INF/spring-configuration-metadata.json");
    Map<String, String> descriptions = new HashMap<>();
    for (JsonNode property : new ObjectMapper().readTree(metadata.toFile()).get("properties")) {
      descriptions.put(property.get("name").asText(), property.path("description").asText());
    }
    String guide = Files.readString(Server.ROOT.resolve("docs/spring.md"));
    for (RecordComponent group : DlmProperties.class.getRecordComponents()) {
      for (RecordComponent field : group.getType().getRecordComponents()) {
        String name =
            "dlm." + group.getName() + "." + DataObjectPropertyName.toDashedForm(field.getName());
        assertThat(descriptions.get(name)).as(name).isNotBlank();
        assertThat(guide).contains("`" + name + "`");
      }
    }
  }
}
