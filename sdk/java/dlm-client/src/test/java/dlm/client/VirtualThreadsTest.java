package dlm.client;

import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicBoolean;

/** Runs the same tests on virtual threads. */
class VirtualThreadsTest extends ThreadsTest {
  @Override
  ThreadFactory threads() {
    return Thread.ofVirtual().factory();
  }

  /** Also occupies every carrier thread, so that no other virtual thread runs. */
  @Override
  void untilRenewed(Hold hold) throws Exception {
    AtomicBoolean done = new AtomicBoolean();
    for (int i = 0; i < Runtime.getRuntime().availableProcessors(); i++) {
      threads()
          .newThread(() -> {
            while (!done.get() && hold.isHeld()) {
              Thread.onSpinWait();
            }
          })
          .start();
    }
    try {
      super.untilRenewed(hold);
    } finally {
      done.set(true);
    }
  }
}
