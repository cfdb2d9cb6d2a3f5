package dlm.client;

import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.condition.EnabledForJreRange;

/** Runs the same tests on virtual threads. scripts/javatest finds a JDK that has them. */
@EnabledForJreRange(minVersion = 21)
class VirtualThreadsTest extends ThreadsTest {
  @Override
  ThreadFactory threads() throws Exception {
    Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
    return (ThreadFactory)
        Class.forName("java.lang.Thread$Builder").getMethod("factory").invoke(builder);
  }

  /** Also occupies every carrier thread, so that no other virtual thread runs. */
  @Override
  void untilRenewed(Hold hold) throws Exception {
    AtomicBoolean done = new AtomicBoolean();
    for (int i = 0; i < Runtime.getRuntime().availableProcessors(); i++) {
      threads()
          .newThread(
              () -> {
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
