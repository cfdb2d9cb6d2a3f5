package dlm.client.internal.engine;

/** The two locks of a fleet. */
public enum FleetLock {
  MEMBERS("/members"),
  PARTITIONS("/partitions");

  private final String suffix;

  FleetLock(String suffix) {
    this.suffix = suffix;
  }

  public String of(String fleet) {
    return fleet + suffix;
  }
}
