package dlm.example;

import dlm.client.Hold;
import dlm.spring.DlmLockRegistry;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.springframework.integration.leader.AbstractCandidate;
import org.springframework.integration.leader.Context;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

/** A job that only the elected copy runs. */
@Component
class Dispatcher extends AbstractCandidate {
  private final DlmLockRegistry registry;
  private final Work work;
  private volatile @Nullable Hold leadership;

  Dispatcher(DlmLockRegistry registry, Work work) {
    super(UUID.randomUUID().toString(), "dispatcher");
    this.registry = registry;
    this.work = work;
  }

  @Override
  public void onGranted(Context context) {
    leadership = registry.obtain(getRole()).hold(); // this thread owns the lock
  }

  @Override
  public synchronized void onRevoked(Context context) { // waits for a run of dispatch
    leadership = null;
  }

  @Scheduled(fixedDelay = 500)
  synchronized void dispatch() throws InterruptedException {
    Hold hold = leadership;
    if (hold != null) {
      work.runWhileHeld("dispatch", hold);
    }
  }
}
