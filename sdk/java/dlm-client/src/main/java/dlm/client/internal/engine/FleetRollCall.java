package dlm.client.internal.engine;

import dlm.client.internal.engine.FleetMember.Health;
import java.util.List;

/**
 * Computes the share of one membership. A dead copy keeps its membership for a TTL, but never
 * answers. So the share falls only when all members have seen the newest.
 */
final class FleetRollCall {
  final long token;

  private long seen;
  private int share;
  private long witness;
  private boolean waits;

  /** The token that every live member has had the time to see, or 0. */
  private long due;

  /** The token that becomes due at {@link #nextFrom}. It is 0 while no answer is missing. */
  private long next;

  private long nextFrom;

  FleetRollCall(long token) {
    this.token = token;
  }

  long seen() {
    return seen;
  }

  int share() {
    return share;
  }

  /** Returns the token of the member that shows that work can succeed, or 0. */
  long witness() {
    return witness;
  }

  /** Returns whether an answer is missing, and its time has not run out. */
  boolean waits() {
    return waits;
  }

  /**
   * Takes the members beside the worker itself.
   *
   * @param answerTime how long a live member can take to answer
   */
  void take(List<FleetMember> others, Health own, int partitions, long answerTime, long now) {
    long newest = others.stream().mapToLong(FleetMember::token).reduce(token, Math::max);
    seen = Math.max(seen, newest);
    boolean complete = others.stream().allMatch(other -> other.seen() >= newest);
    if (complete) {
      due = newest;
      next = 0;
    } else if (next == 0 || now >= nextFrom) {
      due = next == 0 ? due : next;
      next = newest;
      nextFrom = now + answerTime;
    }
    due = Math.min(due, newest); // the others need not have seen a member that has left
    waits = due < newest;

    List<FleetMember> counted = counted(others);
    witness = witnessAmong(counted);
    boolean leavesOutUnwell = leavesOutUnwell(counted, own);
    if (leavesOutUnwell && own.isUnwell()) {
      share = 0;
      return;
    }
    List<FleetMember> sharers =
        counted.stream().filter(other -> !leavesOutUnwell || !other.isUnwell()).toList();
    int computed = shareBeside(sharers, partitions);
    share = complete ? computed : Math.max(share, computed);
  }

  /** Beside a silent member, those that are too new to tell may be further copies in a loop. */
  private List<FleetMember> counted(List<FleetMember> others) {
    if (others.stream().noneMatch(this::isSilent)) {
      return others;
    }
    return others.stream().filter(other -> other.token() <= due && !isSilent(other)).toList();
  }

  private boolean isSilent(FleetMember other) {
    return other.token() <= due && other.seen() < due;
  }

  private static long witnessAmong(List<FleetMember> counted) {
    return counted.stream()
        .filter(other -> other.answers() && other.health() == Health.WELL)
        .mapToLong(FleetMember::token)
        .min()
        .orElse(0);
  }

  /** A worker of 0.12 counts every member, so it would not take what an unwell one gives up. */
  private static boolean leavesOutUnwell(List<FleetMember> counted, Health own) {
    boolean allUnwell = own.isUnwell() && counted.stream().allMatch(FleetMember::isUnwell);
    return !allUnwell && counted.stream().allMatch(FleetMember::answers);
  }

  private int shareBeside(List<FleetMember> others, int partitions) {
    long rank = others.stream().filter(other -> other.token() < token).count();
    long count = others.size() + 1L;
    return (int) ((partitions + count - 1 - rank) / count);
  }
}
