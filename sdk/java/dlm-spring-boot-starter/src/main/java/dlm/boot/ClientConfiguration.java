package dlm.boot;

import dlm.client.Dlm;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.ConfigurableEnvironment;

/** Creates the client. The builder itself ranks the properties above the variables. */
@Configuration(proxyBeanMethods = false)
class ClientConfiguration {
  @Bean
  @ConditionalOnMissingBean
  Dlm dlmClient(DlmProperties properties, ConfigurableEnvironment environment) {
    Map<String, String> variables = new HashMap<>();
    environment
        .getSystemEnvironment()
        .forEach((name, value) -> variables.put(name, value.toString()));
    Dlm.Builder builder = Dlm.builder().environment(variables);

    DlmProperties.Client client = properties.client();
    ifSet(String.join(",", client.servers()), builder::servers);
    ifSet(client.ca(), file -> builder.ca(Path.of(file)));
    ifSet(client.cert(), file -> builder.cert(Path.of(file)));
    ifSet(client.key(), file -> builder.key(Path.of(file)));
    ifSet(client.tokenFile(), file -> builder.tokenFile(Path.of(file)));
    ifSet(client.token(), builder::token);
    ifSet(client.label(), builder::label);
    if (client.retryFor() != null) {
      builder.retryFor(client.retryFor());
    }
    return builder.build();
  }

  private static void ifSet(@Nullable String value, Consumer<String> setter) {
    if (value != null && !value.isEmpty()) {
      setter.accept(value);
    }
  }
}
