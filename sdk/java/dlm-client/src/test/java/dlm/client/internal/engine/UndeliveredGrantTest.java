package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.v1.Dlm.Acquire;
import java.util.Collections;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A revocation or a cancellation at each moment between a grant and its delivery (R4, R9). */
class UndeliveredGrantTest {
  private static final long TTL = 30 * SECOND;
  private static final long STEP = 10 * MILLISECOND;

  /** A grant in flight. With a hold limit, it has waited so long that it needs a clock sample. */
  private static final class Race {
    final Simulation world = new Simulation(1, 1024);
    final Grant anchor = world.hold("anchor", TTL); // the end of its session would hide orphans
    final CompletableFuture<Optional<Grant>> call;

    Race(boolean limited, boolean group) {
      Acquire.Builder acquire = Acquire.newBuilder().setLock("a");
      acquire.setHoldLimitNanos(limited ? 2 * TTL : 0);
      if (group) {
        acquire.addAlso("b");
      }
      world.latency = 3 * STEP;
      world.stalls = request -> request.hasAcquire();
      call = world.acquire(acquire, TTL, FOREVER);
      world.run(TTL / 6);
      world.stalls = request -> false;
      world.deliverStalled();
      world.run(world.latency);
      assertTrue(tokens().size() > 1 && !call.isDone(), "no grant is in flight");
    }

    Set<Long> tokens() {
      return world.cluster.holds.keySet();
    }

    boolean isDeliveredAfter(long delay) {
      world.run(delay);
      return call.isDone();
    }
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void revokedGrantDoesNotStayHeld(boolean limited, boolean group) {
    for (long delay = 0; delay < SECOND; delay += STEP) {
      Race race = new Race(limited, group);
      if (race.isDeliveredAfter(delay)) {
        break;
      }
      long revoked = Collections.max(race.tokens());
      race.world.cluster.revoke(revoked);
      race.world.run(SECOND);
      Grant grant = race.world.await(race.call).orElseThrow();
      boolean replaced = !grant.tokens.containsValue(revoked);
      assertEquals(replaced, race.world.isHeld(grant), "held, if revoked after " + delay + " ns");
    }
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void cancelledGrantIsReleased(boolean limited, boolean group) {
    for (long delay = 0; delay < SECOND; delay += STEP) {
      Race race = new Race(limited, group);
      if (race.isDeliveredAfter(delay)) {
        break;
      }
      race.call.cancel(false);
      race.world.engine.abandon(race.call);
      race.world.run(SECOND);
      assertEquals(Set.of(race.anchor.token), race.tokens(), "cancelled after " + delay + " ns");
    }
  }
}
