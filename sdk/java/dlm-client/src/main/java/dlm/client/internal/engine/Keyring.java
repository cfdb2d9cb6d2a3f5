package dlm.client.internal.engine;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The versions of the credentials that sessions may still need (R14, R15, R16). */
final class Keyring {
  private static final int MAX_ACCEPTED = 8;

  /** The versions that a link has had, the likeliest first. */
  private final List<Credentials> accepted = new ArrayList<>();

  private final Set<Credentials> unused = new HashSet<>();
  private Credentials newest;
  private boolean newestRejected;

  /** A session was denied to the newest version, which may have another name. */
  private boolean pinned;

  Keyring(Credentials first) {
    newest = first;
  }

  void replace(Credentials next) {
    newest = next;
    newestRejected = false;
    pinned = false;
  }

  boolean isNewest(Credentials version) {
    return version.equals(newest);
  }

  boolean isPinned() {
    return pinned;
  }

  /**
   * Returns whether the latest link has had the newest version, and no session was denied to it.
   */
  boolean usesNewest() {
    return !pinned && !accepted.isEmpty() && isNewest(accepted.getFirst());
  }

  void unpin() {
    pinned = false;
  }

  Credentials preferred() {
    return pinned ? accepted.get(0) : newest;
  }

  boolean expectsBetterThan(Credentials version) {
    return !isNewest(version) && !newestRejected && !pinned;
  }

  /** Returns the versions that are worth a dial, the best first. */
  List<Credentials> candidates(boolean hasSessions) {
    Set<Credentials> versions = new LinkedHashSet<>();
    if (hasSessions) {
      versions.add(preferred());
      versions.addAll(accepted);
    }
    versions.add(newest);
    return List.copyOf(versions);
  }

  void onLinked(Credentials version, boolean hasSessions) {
    if (!hasSessions) {
      accepted.clear();
    }
    accepted.remove(version);
    accepted.add(0, version);
    if (accepted.size() > MAX_ACCEPTED) {
      accepted.remove(MAX_ACCEPTED);
    }
    unused.clear();
  }

  /** Records that a server has rejected the newest version, and returns whether that is news. */
  boolean rejectNewest() {
    boolean first = !newestRejected;
    newestRejected = true;
    return first;
  }

  /** Gives the next version its turn, and returns whether there is one. */
  boolean onDenied(Credentials version) {
    accepted.remove(version);
    accepted.add(version);
    pinned = accepted.size() > 1 && accepted.contains(newest);
    return !preferred().equals(version);
  }

  /** Records a leader's mark, and returns whether no session can be left. */
  boolean markUnused(Credentials version) {
    if (accepted.contains(version)) {
      unused.add(version);
    }
    return unused.containsAll(accepted);
  }
}
