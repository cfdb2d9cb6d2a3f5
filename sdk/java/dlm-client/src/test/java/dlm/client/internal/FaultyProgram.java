package dlm.client.internal;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.DlmException;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.Loss;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/** An application that makes every kind of call while errors strike its client. */
public final class FaultyProgram implements Callable<Void> {
  /** Work under a hold, with its two signals of a loss. */
  private record Work(Hold hold, AtomicInteger callbacks, CompletableFuture<Loss> lost) {}

  private final Faults faults;
  private final String prefix;
  private final boolean closesEarly;
  private final Dlm dlm;
  private final AtomicInteger jobs = new AtomicInteger();
  private final List<Work> running = new ArrayList<>();
  private final List<CompletableFuture<?>> calls = new ArrayList<>();

  public FaultyProgram(String server, Faults faults, long seed) {
    this.faults = faults;
    prefix = seed + "/";
    closesEarly = seed % 4 == 0;
    dlm = Dlm.builder().environment(Map.of()).servers(server).build();
  }

  /** Its session outlasts the test, so no expiry can stand in for a signal. */
  private LockRequest lock(String name) {
    return dlm.lock(prefix + name).ttl(Duration.ofHours(1));
  }

  @Override
  public Void call() throws Exception {
    Hold leader = lock("leader").acquire();
    startWork(leader);
    FencedLock reentrant = lock("reentrant").asLock();
    reentrant.lock();
    startWork(reentrant.hold());
    Hold brief = lock("brief").acquire();
    CompletableFuture<Hold> standby = lock("brief").acquireAsync();
    until(() -> dlm.lookup(brief.name()).waiters().size() == 1);
    faults.begin();
    CompletableFuture<Hold> fresh = lock("fresh").acquireAsync();
    CompletableFuture<Void> release = brief.releaseAsync();
    calls.addAll(List.of(standby, fresh, release));
    callEverything(leader);
    awaitCalls();
    for (CompletableFuture<Hold> acquire : List.of(standby, fresh)) {
      if (!acquire.isCompletedExceptionally()) {
        startWork(acquire.join());
      }
    }
    if (!closesEarly) {
      faults.end();
      checkRecovery();
    }
    running.forEach(work -> calls.add(work.hold.releaseAsync()));
    calls.add(dlm.checkAsync(leader.name(), 1));
    dlm.close();
    calls.add(lock("late").acquireAsync());
    awaitCalls();
    until(() -> faults.activeCount() == 1);
    assertTrue(jobs.get() <= 1, "the work was repeated");
    return null;
  }

  private void startWork(Hold hold) {
    Work work = new Work(hold, new AtomicInteger(), hold.whenLost());
    hold.onLost(loss -> {
      Faults.mayFail("the application's callback");
      work.callbacks.incrementAndGet();
    });
    running.add(work);
  }

  private void callEverything(Hold leader) throws InterruptedException {
    calls.add(leader.appendAsync(prefix + "file", new byte[200]));
    calls.add(leader.appendAsync(prefix + "file", new byte[200]));
    calls.add(leader.appendAsync(prefix + "file", new byte[200]));
    calls.add(leader.deleteAsync(prefix + "file"));
    calls.add(leader.extendAsync(Duration.ofHours(1)));
    calls.add(lock("leader").tryAcquireAsync());
    calls.add(dlm.lookupAsync(leader.name()));
    calls.add(dlm.checkAsync(leader.name(), leader.token()));
    calls.add(dlm.filesAsync(prefix));
    calls.add(dlm.observe(leader.name()).nextAsync());
    calls.add(lock("job").callLockedAsync(this::runJob));
    lock("leader").acquireAsync().cancel(false);
    try {
      startWork(lock("blocking").acquire());
    } catch (DlmException e) {
      assertTrue(e.getMessage().contains("OutOfMemoryError: drawn"), e::toString);
    }
  }

  private CompletableFuture<Long> runJob(Hold hold) {
    jobs.incrementAndGet();
    return hold.appendAsync(hold.name(), new byte[1]);
  }

  private void awaitCalls() throws Exception {
    until(() -> calls.stream().allMatch(CompletableFuture::isDone));
  }

  private void checkRecovery() throws Exception {
    lock("new").acquire().close();
    for (Work work : running) {
      Hold hold = work.hold;
      assertTrue(dlm.check(hold.name(), hold.token()), "released under running work");
      if (hold.isHeld()) {
        hold.append(hold.name(), new byte[1]); // ends only if its engine still runs
        assertFalse(work.lost.isDone());
      } else {
        until(() -> work.callbacks.get() > 0 && work.lost.isDone());
        assertEquals(hold.loss(), Optional.of(work.lost.join()));
        assertThrows(LockLostException.class, () -> hold.append(hold.name(), new byte[1]));
        assertThrows(LockLostException.class, hold::close);
        assertEquals(1, work.callbacks.get());
      }
    }
    if (running.get(0).hold.isHeld()) {
      assertEquals(5, running.size(), "a grant has not reached its caller, and is still renewed");
      lock("job").acquire().close();
    }
  }
}
