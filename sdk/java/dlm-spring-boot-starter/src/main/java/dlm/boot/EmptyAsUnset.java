package dlm.boot;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationPropertiesBindHandlerAdvisor;
import org.springframework.boot.context.properties.bind.AbstractBindHandler;
import org.springframework.boot.context.properties.bind.BindContext;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.PlaceholdersResolver;
import org.springframework.boot.context.properties.bind.PropertySourcesPlaceholdersResolver;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.context.EnvironmentAware;
import org.springframework.core.env.Environment;

/**
 * Skips the empty durations and switches of {@link DlmProperties}, as from {@code ${TTL:}}. Boot
 * converts them to null, and then rejects them as unknown or invalid.
 */
final class EmptyAsUnset implements ConfigurationPropertiesBindHandlerAdvisor, EnvironmentAware {
  private static final ConfigurationPropertyName PREFIX = ConfigurationPropertyName.of("dlm");

  private PlaceholdersResolver placeholders = PlaceholdersResolver.NONE;

  @Override
  public void setEnvironment(Environment environment) {
    placeholders = new PropertySourcesPlaceholdersResolver(environment);
  }

  @Override
  public BindHandler apply(BindHandler parent) {
    return new AbstractBindHandler(parent) {
      @Override
      public <T> @Nullable Bindable<T> onStart(
          ConfigurationPropertyName name, Bindable<T> target, BindContext context) {
        if (PREFIX.isAncestorOf(name) && needsValue(target) && isEmpty(name, context)) {
          onSuccess(name, target, context, ""); // records the property as known
          return null;
        }
        return super.onStart(name, target, context);
      }
    };
  }

  private static boolean needsValue(Bindable<?> target) {
    Class<?> type = target.getType().toClass();
    return type == Duration.class || type == boolean.class;
  }

  private boolean isEmpty(ConfigurationPropertyName name, BindContext context) {
    Binder binder = new Binder(context.getSources(), placeholders);
    return binder.bind(name, Bindable.of(Object.class)).map(""::equals).orElse(false);
  }
}
