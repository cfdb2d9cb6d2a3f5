package dlm.client;

import java.util.function.Consumer;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** The extension that docs/pools.md shows. */
class PhoneExtension implements BeforeEachCallback, AfterEachCallback {
  private final LockRequest request;
  private final Consumer<NamedSlot> reset;
  private Hold hold;

  PhoneExtension(LockRequest request, Consumer<NamedSlot> reset) {
    this.request = request;
    this.reset = reset;
  }

  NamedSlot phone() {
    return hold.namedSlots().get(0);
  }

  @Override
  public void beforeEach(ExtensionContext context) throws InterruptedException {
    hold = request.acquire();
    if (phone().dirty()) {
      reset.accept(phone());
    }
  }

  @Override
  public void afterEach(ExtensionContext context) { // also after a failure
    if (hold == null) {
      return; // the wait has failed
    }
    try (Hold held = hold) {
      held.check(); // after a loss, another test may have the phone
      reset.accept(phone());
      held.markClean();
    }
  }
}
