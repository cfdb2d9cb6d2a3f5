package dlm.spring;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.integration.leader.AbstractCandidate;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.event.AbstractLeaderEvent;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

class DlmLeaderInitiatorTest {
  private static final String ROLE = "jobs/dispatch";
  private static final String LOCK = "app/jobs%2Fdispatch";

  private final FakeCluster fake = new FakeCluster();
  private final List<Copy> copies = new ArrayList<>();

  /** One copy of an application. It records the calls of its candidate, and its events. */
  private final class Copy extends AbstractCandidate {
    final BlockingQueue<String> steps = new LinkedBlockingQueue<>();
    final GenericApplicationContext application = new GenericApplicationContext();
    final Dlm client;
    final DlmLockRegistry registry;
    final DlmLeaderInitiator initiator;
    volatile ThrowingConsumer<Context> inGranted = _ -> {};
    volatile ThrowingConsumer<Context> inRevoked = _ -> {};
    volatile Runnable inListener = () -> {};
    volatile Context term;

    Copy(String label) {
      super(label, ROLE);
      client = fake.client(label);
      registry = new DlmLockRegistry(client, "app");
      initiator = new DlmLeaderInitiator(registry, this);
      application.registerBean(DlmLeaderInitiator.class, () -> initiator);
      application.addApplicationListener(event -> {
        if (event instanceof AbstractLeaderEvent leader && ROLE.equals(leader.getRole())) {
          steps.add(event.getClass().getSimpleName());
          inListener.run();
        }
      });
      copies.add(this);
    }

    @Override
    public void onGranted(Context context) throws InterruptedException {
      term = context;
      steps.add("onGranted");
      try {
        inGranted.accept(context);
      } catch (InterruptedException | RuntimeException e) {
        throw e;
      } catch (Throwable e) {
        throw new AssertionError(e);
      }
    }

    @Override
    public void onRevoked(Context context) {
      steps.add("onRevoked");
      try {
        inRevoked.accept(context);
      } catch (Throwable e) {
        steps.add(e.getClass().getSimpleName());
        throw new AssertionError(e);
      }
    }

    void expect(String... expected) throws InterruptedException {
      for (String step : expected) {
        assertEquals(step, steps.take());
      }
    }

    void startLeading() throws InterruptedException {
      application.refresh();
      expect("onGranted", "OnGrantedEvent");
    }

    void startWaiting() throws Exception {
      application.refresh();
      until(() -> fake.waiters(LOCK).contains(getId()));
    }
  }

  private final Copy first = new Copy("first");
  private final Copy second = new Copy("second");

  @AfterEach
  void aShutdownLeavesNothingBehind() throws Exception {
    try (fake) {
      copies.forEach(copy -> copy.application.close());
      until(() -> fake.holders(LOCK).isEmpty() && fake.waiters(LOCK).isEmpty());
    }
  }

  enum Ending {
    SHUTDOWN,
    STOP,
    YIELD,
    REVOCATION
  }

  private CompletableFuture<Void> end(Ending ending) {
    return CompletableFuture.runAsync(
        switch (ending) {
          case SHUTDOWN -> first.application::close;
          case STOP -> first.initiator::stop;
          case YIELD -> first.initiator.getContext()::yield;
          case REVOCATION -> () -> fake.revoke(LOCK);
        });
  }

  @ParameterizedTest
  @EnumSource
  void theLockOutlastsOnRevokedAndItsEvent(Ending ending) throws Exception {
    CountDownLatch workEnded = new CountDownLatch(1);
    first.inRevoked = _ -> workEnded.await();
    first.startLeading();
    second.startWaiting();
    assertTrue(first.initiator.getContext().isLeader());
    assertFalse(second.initiator.getContext().isLeader());

    CompletableFuture<Void> call = end(ending);
    first.expect("onRevoked");
    assertFalse(first.term.isLeader());
    assertFalse(first.initiator.getContext().isLeader());
    assertEquals(List.of("second"), fake.waiters(LOCK));
    assertFalse(ending == Ending.SHUTDOWN && call.isDone());
    first.initiator.stop(); // must not interrupt onRevoked

    CompletableFuture<List<String>> waitersAtEvent = new CompletableFuture<>();
    first.inListener = () -> waitersAtEvent.complete(fake.waiters(LOCK));
    workEnded.countDown();
    assertEquals(List.of("second"), waitersAtEvent.get());
    second.expect("onGranted", "OnGrantedEvent");
    assertFalse(first.steps.contains("InterruptedException"));
    call.get();
  }

  @ParameterizedTest
  @EnumSource
  void anOnGrantedThatBlocksIsInterrupted(Ending ending) throws Exception {
    first.inGranted = _ -> new CountDownLatch(1).await();
    first.inRevoked = _ -> Thread.sleep(1);
    first.application.refresh();
    first.expect("onGranted");
    second.startWaiting();
    end(ending).get();
    first.expect("onRevoked");
    second.expect("onGranted");
    assertFalse(first.steps.contains("InterruptedException"));
    assertFalse(first.steps.contains("OnGrantedEvent"));
  }

  @Test
  void onGrantedOwnsTheRegistrysLock() throws Exception {
    CompletableFuture<Long> token = new CompletableFuture<>();
    first.inGranted = _ -> token.complete(first.registry.obtain(ROLE).hold().token());
    first.startLeading();
    assertTrue(second.client.check(LOCK, token.get()));
  }

  @Test
  void itExcludesSpringsInitiator() throws Exception {
    var old = new LockRegistryLeaderInitiator(first.registry, first);
    old.start();
    try {
      first.expect("onGranted");
      second.startWaiting();
      old.getContext().yield();
      second.expect("onGranted");
      until(() -> fake.waiters(LOCK).contains("first"));
      assertFalse(old.getContext().isLeader());
    } finally {
      old.destroy();
    }
  }

  @Test
  void anEarlierTermsContextDoesNotAffectTheNext() throws Exception {
    first.startLeading();
    Context earlier = first.term;
    fake.lose(LOCK);
    first.expect("onRevoked", "OnRevokedEvent", "onGranted", "OnGrantedEvent");
    earlier.yield();
    assertFalse(earlier.isLeader());
    assertTrue(first.term.isLeader());
  }

  @Test
  void failingCallbacksEndOnlyTheirTerm() throws Exception {
    Runnable fail =
        () -> {
          throw new IllegalStateException("planted");
        };
    first.inListener = fail;
    first.inRevoked = _ -> fail.run();
    first.inGranted =
        _ -> {
          first.inGranted = _ -> {};
          fail.run();
        };
    first.application.refresh();
    first.expect("onGranted", "onRevoked", "IllegalStateException", "OnRevokedEvent");
    first.expect("onGranted", "OnGrantedEvent");
    assertTrue(first.term.isLeader());
  }

  @Test
  void itLeadsAgainAfterAnOutage() throws Exception {
    first.startLeading();
    fake.beginOutage();
    fake.lose(LOCK);
    first.expect("onRevoked", "OnRevokedEvent");
    Thread.sleep(200); // most runs then include a failed acquire
    fake.endOutage();
    first.expect("onGranted");
  }

  @Test
  void aRestartWaitsForOnRevokedEvenWithoutTheLock() throws Exception {
    CountDownLatch workEnded = new CountDownLatch(1);
    first.inRevoked = _ -> workEnded.await();
    first.startLeading();
    fake.lose(LOCK);
    first.expect("onRevoked");
    first.initiator.stop();
    first.initiator.start();
    second.startLeading();
    assertEquals(List.of(), fake.waiters(LOCK));
    workEnded.countDown();
    second.application.close();
    first.expect("OnRevokedEvent", "onGranted");
  }

  @Test
  void theLeaderCanStopItself() throws Exception {
    first.inGranted = _ -> first.initiator.stop();
    first.application.refresh();
    first.expect("onGranted", "onRevoked", "OnRevokedEvent");
    second.startLeading();
  }

  @Test
  void aStandbyReportsOnlyItsFailureToAcquire() throws Exception {
    first.startLeading();
    second.initiator.setPublishFailedEvents(true);
    second.startWaiting();
    second.application.close();
    second.expect("OnFailedToAcquireMutexEvent");
    assertNull(second.steps.poll());
    until(() -> fake.waiters(LOCK).isEmpty());
  }

  @Test
  void aClosedClientEndsTheThread() throws Exception {
    CompletableFuture<Thread> leader = new CompletableFuture<>();
    first.inGranted = _ -> leader.complete(Thread.currentThread());
    first.startLeading();
    first.client.close();
    first.expect("onRevoked");
    leader.get().join();
  }
}
