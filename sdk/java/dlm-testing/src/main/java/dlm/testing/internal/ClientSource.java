package dlm.testing.internal;

import dlm.client.Dlm;
import dlm.client.internal.Substitutes;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The Spring starter's access to {@link Substitutes}, which only this module can read. */
public interface ClientSource {
  Optional<Dlm> substitute(@Nullable String label);

  /** Lets a source replace new clients, and returns the action that ends this. */
  static Runnable install(ClientSource source) {
    Substitutes.Source installed = source::substitute;
    Substitutes.add(installed);
    return () -> Substitutes.remove(installed);
  }

  static boolean isRealClient(Object object) {
    return Substitutes.isRealClient(object);
  }
}
