package dlm.client.internal.engine;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A member of a fleet, as its value describes it.
 *
 * @param seen the newest member's token that it has seen
 */
public record FleetMember(long token, long seen, Health health) {
  /** What a member says about its own work. */
  public enum Health {
    WELL(""),
    WORK_FAILING("work=failing"),
    UNWELL_FAILING("unwell=failing"),
    UNWELL_HUNG("unwell=hung");

    private final String word;

    Health(String word) {
      this.word = word;
    }

    boolean isUnwell() {
      return this == UNWELL_FAILING || this == UNWELL_HUNG;
    }
  }

  /** What a worker of release 0.12 counts as having seen. */
  private static final long EVERY_TOKEN = Long.MAX_VALUE;

  private static final Pattern SEEN = Pattern.compile("seen=([0-9]{1,18})");

  public static FleetMember parse(long token, String value) {
    long seen = EVERY_TOKEN;
    Health health = Health.WELL;
    for (String word : value.split(" ", -1)) {
      Matcher answer = SEEN.matcher(word);
      if (answer.matches()) {
        seen = Long.parseLong(answer.group(1));
      }
      for (Health each : Health.values()) {
        if (!word.isEmpty() && word.equals(each.word)) {
          health = each;
        }
      }
    }
    return new FleetMember(token, seen, seen == EVERY_TOKEN ? Health.WELL : health);
  }

  static String value(long seen, Health health) {
    return health == Health.WELL ? "seen=" + seen : "seen=" + seen + " " + health.word;
  }

  /** Returns false for a worker of release 0.12, which knows nothing of health. */
  boolean answers() {
    return seen != EVERY_TOKEN;
  }

  boolean isUnwell() {
    return health.isUnwell();
  }
}
