package dlm.client.internal.engine;

import dlm.client.DlmException;
import org.jspecify.annotations.Nullable;

/**
 * What a {@link FleetPlan} asks for. No method may call the plan. A seat is one acquire of a
 * partition.
 */
public interface FleetActions {
  /** Acquires the membership with a value. */
  void join(String value);

  /** Finds out, without a request, whether the join waits in the queue of a live session. */
  void checkQueue();

  /** Sets the membership's value. */
  void answer(String value);

  /** Ends the membership, with its checks, answers and watches. None causes a further input. */
  void resign();

  void lookUp();

  /** Waits for one change of a lock since its previous watch. The first ends at once. */
  void watch(FleetLock lock);

  void ask(long seat);

  /** Cancels a seat's acquire, or releases its hold. No work runs under it. */
  void drop(long seat);

  /** Runs the work once. */
  void run(long seat);

  /** Tells the work to stop, and not to run again. */
  void stop(long seat);

  /** Interrupts work that was told to stop. */
  void abort(long seat);

  /** Sets the value of a seat's hold. The outcome follows even if the seat is dropped. */
  void mark(long seat, String value);

  /** Says that a partition's work starts only when that of an earlier seat has ended. */
  void reportDelay(int partition);

  /** Has no cause if no call has failed yet. */
  void reportCutOff(@Nullable DlmException cause);

  void reportContact();

  void reportUnwell(String why);
}
