package dlm.client.internal;

import dlm.client.DlmException;
import dlm.client.LockLostException;
import dlm.client.UnavailableException;
import java.lang.System.Logger.Level;
import org.jspecify.annotations.Nullable;

/** The log messages of a fleet's worker. None waits for the logger. */
final class FleetLog {
  private final EventLoop loop;
  private final String fleet;
  private final String worker;

  /** One cause fails many calls alike. Empty after a grant. */
  private String lastRetry = "";

  FleetLog(EventLoop loop, String fleet) {
    this.loop = loop;
    this.fleet = fleet;
    worker = "a worker of \"" + fleet + "\"";
  }

  void onGranted() {
    lastRetry = "";
  }

  /** Leaves out outages and losses, which have their own warnings. */
  void retry(DlmException failure) {
    if (failure instanceof UnavailableException || failure instanceof LockLostException) {
      return;
    }
    String warning = worker + " will retry after " + failure;
    if (!warning.equals(lastRetry)) {
      lastRetry = warning;
      loop.log(Level.WARNING, warning);
    }
  }

  void delay(int partition) {
    String subject = "partition " + partition + " of \"" + fleet + "\"";
    loop.log(Level.WARNING, subject + " waits for work that has outlived its lease");
  }

  void cutOff(@Nullable DlmException cause) {
    loop.post(engine -> {
      DlmException why = cause != null ? cause : engine.unavailable();
      loop.log(Level.WARNING, worker + " is cut off from the cluster: " + why.getMessage());
    });
  }

  void contact() {
    loop.log(Level.INFO, worker + " has reached the cluster again");
  }

  void unwell(String why) {
    loop.log(Level.WARNING, worker + " is unwell: " + why);
  }
}
