package dlm.boot;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.AotDetector;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;

/**
 * Applies a test's {@link AutoConfigureFakeCluster}. Only spring-boot-test reads the imports of a
 * test class, so without it the annotation would be ignored, and the test would use real servers.
 */
final class FakeClusterCustomizerFactory implements ContextCustomizerFactory {
  @Override
  public @Nullable ContextCustomizer createContextCustomizer(
      Class<?> test, List<ContextConfigurationAttributes> attributes) {
    boolean annotated =
        TestContextAnnotationUtils.hasAnnotation(test, AutoConfigureFakeCluster.class);
    return annotated ? new Customizer() : null;
  }

  @AutoConfigureFakeCluster
  static class Imports {}

  /** All instances are equal, so tests can share a context. */
  private record Customizer() implements ContextCustomizer {
    @Override
    public void customizeContext(
        ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
      if (AotDetector.useGeneratedArtifacts()) {
        return; // the generated code has the beans, and Boot refuses a second definition
      }
      var registry = (BeanDefinitionRegistry) context.getBeanFactory();
      new AnnotatedBeanDefinitionReader(registry, context.getEnvironment()).register(Imports.class);
    }
  }
}
