package dlm.client.internal.engine;

/** Durations in nanoseconds. */
public final class Nanos {
  public static final long MILLISECOND = 1_000_000;
  public static final long SECOND = 1000 * MILLISECOND;

  /** 73 years. A few of these can be added to a time without overflow. */
  public static final long FOREVER = Long.MAX_VALUE / 4;

  private Nanos() {}
}
