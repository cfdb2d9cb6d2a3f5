package dlm.testing;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.Hold;
import dlm.v1.Dlm.Holder;
import dlm.v1.Dlm.SlotRange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A hold of one lock. It blocks the lock in every state. */
final class Grant {
  enum State {
    CURRENT,
    /** Waits for its holder's release. */
    REVOKED,
    /** Released, but waits for the end of its minimum hold time. */
    KEPT
  }

  final Claim claim;
  final Lock lock;
  final long token;
  final long granted;
  final List<SlotRange> slots;
  State state = State.CURRENT;
  private ByteString value;

  /** The hold limit, or for a kept hold the end of its minimum hold time. */
  Deadlines.@Nullable Deadline end;

  Grant(Claim claim, Lock lock, long token, long granted) {
    this.claim = claim;
    this.lock = lock;
    this.token = token;
    this.granted = granted;
    slots = lock.slotsFor(claim, token);
    value = claim.acquire.getValue();
  }

  void setValue(ByteString changed) {
    value = changed;
    lock.onChanged();
  }

  boolean isCurrent() {
    return state == State.CURRENT;
  }

  boolean hasSlot(int slot) {
    return slots.stream()
        .anyMatch(range -> slot >= range.getFirst() && slot - range.getFirst() < range.getCount());
  }

  long holdDeadline() {
    return end == null ? 0 : end.stamp();
  }

  Hold describeToOwner() {
    return Hold.newBuilder()
        .setLock(lock.name)
        .setToken(token)
        .setHoldDeadline(holdDeadline())
        .build();
  }

  Holder describe() {
    return Holder.newBuilder()
        .setLabel(claim.session.label)
        .setMode(claim.acquire.getMode())
        .setValue(value)
        .setToken(token)
        .setGranted(granted)
        .setHoldDeadline(holdDeadline())
        .addAllSlots(slots)
        .setRevoked(state == State.REVOKED)
        .setKept(state == State.KEPT)
        .build();
  }
}
