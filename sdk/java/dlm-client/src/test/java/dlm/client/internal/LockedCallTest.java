package dlm.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.Loss;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** Ends the caller's future in each way, at each point, for each outcome of the work. */
class LockedCallTest {
  enum Point {
    QUEUED,
    GRANTED,
    STARTING,
    WORKING,
    RELEASING,
    NEVER
  }

  enum Exit {
    CANCEL,
    TIMEOUT,
    FALLBACK_VALUE,
    CANCEL_DEPENDENT
  }

  enum Work {
    SUCCEEDS,
    FAILS,
    THROWS,
    RETURNS_NULL
  }

  enum Lost {
    NEVER,
    BEFORE_WORK,
    DURING_WORK
  }

  @Test
  void eachGrantIsReleasedOnceAndNeverUnderWork() {
    for (Point point : Point.values()) {
      for (Exit exit : Exit.values()) {
        for (Work work : Work.values()) {
          for (Lost lost : Lost.values()) {
            try {
              new Scenario(point, exit, work, lost).run();
            } catch (AssertionError | RuntimeException e) {
              throw new AssertionError(List.of(point, exit, work, lost) + ": " + e, e);
            }
          }
        }
      }
    }
  }

  private static <T> T stub(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private static LockLostException loss() {
    return new LockLostException(new Loss(Loss.Cause.LOCK_REVOKED, "revoked"));
  }

  private static final class Scenario {
    private final Point point;
    private final Exit exit;
    private final Work work;
    private final Lost lost;
    private final CompletableFuture<Hold> acquire = new CompletableFuture<>();
    private final CompletableFuture<String> stage = new CompletableFuture<>();
    private final CompletableFuture<Void> release = new CompletableFuture<>();
    private final List<Runnable> tasks = new ArrayList<>();
    private final List<String> events = new ArrayList<>();
    private final CompletableFuture<String> result;
    private boolean exited;

    Scenario(Point point, Exit exit, Work work, Lost lost) {
      this.point = point;
      this.exit = exit;
      this.work = work;
      this.lost = lost;
      LockRequest request = stub(LockRequest.class, (self, method, arguments) -> acquire);
      result = LockedCall.start(request, tasks::add, this::startWork);
    }

    void run() {
      reach(Point.QUEUED);
      assertEquals(!exited, acquire.complete(stub(Hold.class, this::onHoldCall)));
      reach(Point.GRANTED);
      tasks.forEach(Runnable::run);
      reach(Point.WORKING);
      events.add("stage ends");
      assertTrue(
          work == Work.FAILS
              ? stage.completeExceptionally(new IOException())
              : stage.complete("done"));
      reach(Point.RELEASING);
      assertEquals(exited, result.isDone());
      if (lost == Lost.NEVER) {
        release.complete(null);
      } else {
        release.completeExceptionally(loss());
      }
      assertEquals(expectedEvents(), events);
      Object outcome = result.<Object>handle((value, e) -> e == null ? value : e).getNow("pending");
      assertEquals(expectedOutcome(), outcome instanceof Throwable ? outcome.getClass() : outcome);
      if (outcome instanceof IOException failure) {
        assertEquals(lost == Lost.NEVER ? 0 : 1, failure.getSuppressed().length);
      }
    }

    private void reach(Point reached) {
      if (reached == point) {
        exited =
            switch (exit) {
              case CANCEL -> result.cancel(true);
              case TIMEOUT -> result.completeExceptionally(new TimeoutException());
              case FALLBACK_VALUE -> result.complete("fallback");
              case CANCEL_DEPENDENT -> cancelDependent();
            };
      }
    }

    /** Returns whether that should end the call. */
    private boolean cancelDependent() {
      CompletableFuture<String> between = result.copy();
      assertTrue(between.thenApply(String::length).cancel(true));
      boolean waiting = point == Point.QUEUED || point == Point.GRANTED;
      assertEquals(waiting, between.isDone());
      return waiting;
    }

    private Object onHoldCall(Object self, Method method, Object[] arguments) {
      if (method.getName().equals("releaseAsync")) {
        events.add(arguments == null ? "release" : "release " + arguments[0]);
        return release;
      }
      assertEquals("check", method.getName());
      if (lost == Lost.BEFORE_WORK) {
        throw loss();
      }
      return null;
    }

    private CompletionStage<String> startWork(Hold hold) {
      events.add("start");
      reach(Point.STARTING);
      return switch (work) {
        case SUCCEEDS -> stage;
        case FAILS -> stage.minimalCompletionStage();
        case THROWS -> throw new StackOverflowError();
        case RETURNS_NULL -> null;
      };
    }

    private List<String> expectedEvents() {
      if (point == Point.QUEUED) {
        return List.of("stage ends");
      }
      if (point == Point.GRANTED) {
        return List.of("release " + Duration.ZERO, "stage ends");
      }
      if (lost == Lost.BEFORE_WORK) {
        return List.of("release", "stage ends");
      }
      return switch (work) {
        case SUCCEEDS, FAILS -> List.of("start", "stage ends", "release");
        case THROWS, RETURNS_NULL -> List.of("start", "release", "stage ends");
      };
    }

    private Object expectedOutcome() {
      if (exited) {
        return switch (exit) {
          case CANCEL, CANCEL_DEPENDENT -> CancellationException.class;
          case TIMEOUT -> TimeoutException.class;
          case FALLBACK_VALUE -> "fallback";
        };
      }
      if (lost == Lost.BEFORE_WORK) {
        return LockLostException.class;
      }
      return switch (work) {
        case SUCCEEDS -> lost == Lost.NEVER ? "done" : LockLostException.class;
        case FAILS -> IOException.class;
        case THROWS -> StackOverflowError.class;
        case RETURNS_NULL -> NullPointerException.class;
      };
    }
  }
}
