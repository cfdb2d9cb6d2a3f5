package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_NOT_FOUND;
import static dlm.v1.Dlm.Reason.REASON_OTHER_PERMITS;

import dlm.v1.Dlm.LockInfo;
import dlm.v1.Dlm.SlotRange;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** One lock's holders and queue, and the rules for who may join them. */
final class Lock {
  final String name;
  final Set<Grant> holders = new LinkedHashSet<>();
  final Deque<Claim> waiters = new ArrayDeque<>();
  @Nullable Pool pool;
  Deadlines.@Nullable Deadline delay;

  /** Counts the changes of holders and pool. It starts at 1, because 0 begins a new watch. */
  private long version = 1;

  private final List<Runnable> watchers = new ArrayList<>();

  Lock(String name) {
    this.name = name;
  }

  long version() {
    return version;
  }

  void watchOnce(Runnable watcher) {
    watchers.add(watcher);
  }

  void onChanged() {
    version++;
    watchers.forEach(Runnable::run);
    watchers.clear();
  }

  Pool requirePool() {
    if (pool == null) {
      throw new Rejection(
          REASON_NOT_FOUND,
          "there is no pool \"" + name + "\"; the fake's setPool or applyInventory defines one");
    }
    return pool;
  }

  /** Rejects a claim that may not wait for this lock. */
  void checkPermits(Claim claim) {
    if (!claim.isShared()) {
      return;
    }
    if (pool != null || claim.acquire.getPool()) {
      checkFits(claim, requirePool());
      return;
    }
    Stream<Claim> present =
        Stream.concat(holders.stream().map(hold -> hold.claim), waiters.stream());
    long inUse = present.filter(Claim::isShared).findFirst().orElse(claim).permits();
    if (inUse != claim.permits()) {
      throw otherPermits("is in use with " + inUse + " permits, not " + claim.permits());
    }
  }

  private void checkFits(Claim claim, Pool defined) {
    if (!claim.takesSlots()) {
      throw otherPermits("is a pool, so a shared acquire must ask for slots of it");
    }
    if (defined.isNamed()) {
      checkMatches(claim, defined.inventory);
      return;
    }
    if (!claim.acquire.getSelector().isEmpty()) {
      throw otherPermits("has no named slots to select; the fake's applyInventory adds them");
    }
    int usable = defined.inServiceBelow(claim.permits());
    if (claim.weight() > usable && !defined.isPaused()) {
      throw otherPermits("has " + usable + " slots in service for a weight of " + claim.weight());
    }
  }

  private void checkMatches(Claim claim, Inventory inventory) {
    int matches = inventory.matches(claim).cardinality();
    if (matches < claim.weight()) {
      throw otherPermits(
          "has %d slots that match \"%s\" for a weight of %d"
              .formatted(matches, claim.acquire.getSelector(), claim.weight()));
    }
  }

  private Rejection otherPermits(String problem) {
    return new Rejection(REASON_OTHER_PERMITS, "\"" + name + "\" " + problem);
  }

  boolean isNamedPool() {
    return pool != null && pool.isNamed();
  }

  Optional<Claim> nextGrantable() {
    int candidates = isNamedPool() ? waiters.size() : 1;
    return waiters.stream().limit(candidates).filter(Claim::isGrantable).findFirst();
  }

  boolean admits(Claim claim) {
    if (isNamedPool()) {
      return delay == null && new NamedQueue(this, requirePool()).admits(claim);
    }
    if (!claim.equals(waiters.peek()) || delay != null) {
      return false;
    }
    if (!holders.stream().allMatch(hold -> hold.claim.isShared() && claim.isShared())) {
      return false;
    }
    return lowestFreeSlots(claim).stream().mapToLong(SlotRange::getCount).sum() == claim.weight();
  }

  /** Returns the slots of a claim that is admitted, and gets this token. */
  List<SlotRange> slotsFor(Claim claim, long token) {
    return isNamedPool()
        ? new NamedQueue(this, requirePool()).spreadSlots(claim, token)
        : lowestFreeSlots(claim);
  }

  /** Returns as many slots as a claim needs, or fewer. A weight may be too large to list them. */
  private List<SlotRange> lowestFreeSlots(Claim claim) {
    long bound = pool == null ? claim.permits() : Math.min(pool.size, claim.permits());
    List<SlotRange> unusable = new ArrayList<>(List.of(range(bound, 0)));
    holders.forEach(hold -> unusable.addAll(hold.slots));
    if (pool != null) {
      pool.disabled.stream().forEach(slot -> unusable.add(range(slot, 1)));
    }
    unusable.sort(Comparator.comparingLong(SlotRange::getFirst));

    List<SlotRange> free = new ArrayList<>();
    long first = 0;
    long missing = claim.weight();
    for (SlotRange next : unusable) {
      long gap = Math.min(next.getFirst(), bound) - first;
      long count = Math.min(missing, gap);
      if (count > 0) {
        free.add(range(first, count));
        missing -= count;
      }
      first = Math.max(first, next.getFirst() + next.getCount());
    }
    return free;
  }

  private static SlotRange range(long first, long count) {
    return SlotRange.newBuilder().setFirst(first).setCount(count).build();
  }

  boolean isHeldWith(long token) {
    return holders.stream().anyMatch(hold -> hold.token == token && hold.isCurrent());
  }

  LockInfo describe() {
    LockInfo.Builder info = LockInfo.newBuilder().setLock(name);
    holders.forEach(hold -> info.addHolders(hold.describe()));
    waiters.forEach(claim -> info.addWaiters(claim.describe()));
    return info.setDelayedUntil(delay == null ? 0 : delay.stamp()).build();
  }
}
