package dlm.example;

import dlm.boot.AutoConfigureFakeCluster;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Profile;

/** Runs one copy without a server. It is a test source, so the packaged application lacks it. */
@Configuration
@Profile("local")
@AutoConfigureFakeCluster
class LocalProfile {}
