package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.internal.engine.FleetMember.Health;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Judges a worker's own work. It visits all seats, so it runs once a second, and not at rest. */
final class FleetHealth {
  private static final int UNWELL_TTLS = 4;

  private final Timers timers;
  private final FleetSeats seats;
  private final FleetMarks marks;
  private final FleetActions actions;
  private final Runnable onChange;
  private final Timers.Timer nextCheck;
  private Health published = Health.WELL;
  private long ttl;
  private long witness;

  /** Since when all of several partitions have failed beside this witness. */
  private long suspectSince = FOREVER;

  private long unwellUntil = -FOREVER;

  /** Describes the failures that have set {@link #unwellUntil}. */
  private String verdict = "";

  private @Nullable String ailment;

  FleetHealth(
      Timers timers, FleetSeats seats, FleetMarks marks, FleetActions actions, Runnable onChange) {
    this.timers = timers;
    this.seats = seats;
    this.marks = marks;
    this.actions = actions;
    this.onChange = onChange;
    nextCheck = timers.create(this::check);
  }

  /** Returns what the membership's value is to say. */
  Health published() {
    return published;
  }

  /** Returns why the worker is unwell. That includes failures that are everybody's. */
  Optional<String> ailment() {
    return Optional.ofNullable(ailment);
  }

  /** Takes the token of the witness, or 0, and the TTL of the membership that has found it. */
  void setWitness(long token, long membershipTtl) {
    ttl = membershipTtl;
    if (token != witness) {
      witness = token;
      suspectSince = FOREVER;
    }
  }

  void checkSoon() {
    nextCheck.noLaterThan(timers.now() + SECOND);
  }

  private void check() {
    long now = timers.now();
    boolean workFails = eachHeld(1, failures -> failures.count(now) >= 2);
    judgeFailures(workFails && seats.held().size() >= 2 && witness != 0);
    Optional<FleetSeat> hung =
        seats.granted().stream().filter(seat -> seat.isLost() && seat.isOverdue(now)).findFirst();
    if (hung.isPresent()) {
      int partition = hung.get().partition;
      set(Health.UNWELL_HUNG, "its work on the lost partition " + partition + " has not returned");
    } else if (now < unwellUntil) {
      set(Health.UNWELL_FAILING, verdict);
    } else if (workFails) {
      boolean lasting = eachHeld(2, failures -> failures.spansTtl(now));
      set(Health.WORK_FAILING, lasting ? describeFailures() : null);
    } else {
      set(Health.WELL, null);
    }
    boolean atRest = markSeats();
    if (!atRest || published != Health.WELL) {
      checkSoon();
    }
  }

  private boolean eachHeld(int atLeast, Predicate<FailureSeries> condition) {
    return seats.held().size() >= atLeast
        && seats.held().stream().allMatch(seat -> condition.test(seat.failures));
  }

  /** The witness has a TTL to fail too, and the last failures show that no cure came meanwhile. */
  private void judgeFailures(boolean suspect) {
    long now = timers.now();
    suspectSince = suspect ? Math.min(suspectSince, now) : FOREVER;
    if (suspect && eachHeld(2, failures -> failures.hasFailedSince(suspectSince + ttl))) {
      suspectSince = FOREVER;
      unwellUntil = now + UNWELL_TTLS * ttl;
      verdict = describeFailures();
    }
  }

  private String describeFailures() {
    Throwable example = seats.held().iterator().next().failures.lastError().orElseThrow();
    return "its work keeps failing on all partitions: " + example;
  }

  private void set(Health health, @Nullable String why) {
    if (ailment == null && why != null) {
      actions.reportUnwell(why);
    }
    ailment = why;
    if (health != published) {
      published = health;
      onChange.run();
    }
  }

  /** Returns whether no seat needs a further check. */
  private boolean markSeats() {
    boolean atRest = true;
    for (FleetSeat seat : seats.granted()) {
      atRest &= marks.want(seat, markOf(seat));
      atRest &= !seat.isStopping() && seat.failures.count(timers.now()) == 0;
    }
    return atRest;
  }

  private String markOf(FleetSeat seat) {
    if (seats.hangs(seat)) {
      return FleetMarks.HUNG;
    }
    return seat.failures.spansTtl(timers.now()) ? FleetMarks.FAILING : "";
  }
}
