package dlm.client.internal;

import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** The threads of one client, and the errors that a seed throws in them. */
public final class Faults extends ThreadGroup {
  /** The first error strikes within so many points of the classes with a prefix. */
  private record Aim(String prefix, int points, boolean onlyHelpers) {}

  /** Most points are in the engine, so some seeds aim at the rest. */
  private static final List<Aim> AIMS =
      List.of(
          new Aim("", 1000, false),
          new Aim("", 4000, false),
          new Aim("Grant", 100, false),
          new Aim("Futures", 80, false),
          new Aim("", 200, true),
          new Aim("LockedCall", 12, true));

  /** How many more points an application's thread passes before all of them fail. */
  public static final ThreadLocal<AtomicInteger> CALLER_BUDGET = new ThreadLocal<>();

  /** Where errors were thrown. */
  final List<String> thrown = new CopyOnWriteArrayList<>();

  /** A class whose initializer has failed is unusable for ever, so none may run here. */
  final List<String> initialized = new CopyOnWriteArrayList<>();

  private final Random random;
  private boolean onlyHelpers;
  private String prefix = "";
  private int remaining;
  private int countdown;

  Faults(long seed) {
    super("seed " + seed);
    random = new Random(new Random(seed).nextLong());
  }

  /** {@link FaultyLoader} calls this wherever the library might allocate. */
  public static void mayFail(String place) {
    AtomicInteger budget = CALLER_BUDGET.get();
    if (budget != null && budget.decrementAndGet() < 0) {
      throw new OutOfMemoryError("in the caller at " + place);
    }
    Faults faults = current();
    if (faults != null && faults.failsAt(place)) {
      throw new OutOfMemoryError("drawn at " + place);
    }
  }

  /** {@link FaultyLoader} calls this in each class initializer. */
  public static void initializing(String type) {
    Faults faults = current();
    if (faults != null) {
      faults.initialized.add(type);
    }
  }

  private static Faults current() {
    Thread thread = Thread.currentThread();
    boolean ofClient = thread.getName().startsWith("dlm-");
    return ofClient && thread.getThreadGroup() instanceof Faults faults ? faults : null;
  }

  /** Draws the first error. */
  public synchronized void begin() {
    Aim aim = AIMS.get(random.nextInt(AIMS.size()));
    onlyHelpers = aim.onlyHelpers;
    prefix = aim.prefix;
    countdown = random.nextInt(aim.points);
    remaining = 1 + random.nextInt(6);
  }

  /** Makes memory available again. */
  public synchronized void end() {
    remaining = 0;
  }

  private synchronized boolean failsAt(String place) {
    boolean spared = onlyHelpers && Thread.currentThread().getName().equals("dlm-client");
    if (remaining == 0 || spared || !place.startsWith(prefix) || countdown-- > 0) {
      return false;
    }
    remaining--;
    prefix = "";
    countdown = random.nextInt(1 << random.nextInt(8)); // so soon that it hits the recovery
    thrown.add(place);
    return true;
  }

  @Override
  public void uncaughtException(Thread thread, Throwable failure) {
    if (!(failure instanceof OutOfMemoryError)) {
      super.uncaughtException(thread, failure);
    }
  }
}
