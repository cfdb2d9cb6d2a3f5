package dlm.spring;

import java.lang.System.Logger.Level;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.event.LeaderEventPublisher;

/** Publishes an initiator's events. A listener's exception does not affect the election. */
record LeaderEvents(
    DlmLeaderInitiator source, LeaderEventPublisher publisher, boolean includesFailures) {
  private static final System.Logger LOG = System.getLogger("dlm.spring");

  void granted(Context term, String role) {
    publish(() -> publisher.publishOnGranted(source, term, role));
  }

  void revoked(Context term, String role) {
    publish(() -> publisher.publishOnRevoked(source, term, role));
  }

  void failedToAcquire(String role) {
    publish(() -> publisher.publishOnFailedToAcquire(source, source.getContext(), role));
  }

  private static void publish(Runnable event) {
    try {
      event.run();
    } catch (RuntimeException | Error e) {
      LOG.log(Level.WARNING, "a listener of a leader event has failed", e);
    }
  }
}
