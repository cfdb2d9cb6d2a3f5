package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dlm.client.AccessDeniedException;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A fleet's worker outlasts an expired token, but not a missing permission. */
class ExpiredTokenTest {
  @ParameterizedTest
  @CsvSource({"0, false", "1, true"})
  void aDenialSaysWhetherTheTokenHasExpired(long limit, boolean expired) {
    Simulation world = new Simulation(1, 64);
    Answer.Builder denied =
        Answer.newBuilder()
            .setReason(Reason.REASON_DENIED)
            .setLimit(limit)
            .setIndex(1)
            .setSessionDeadline(1);
    world.denial = (dial, request) -> request.hasAcquire() ? Optional.of(denied) : Optional.empty();
    assertDenied(world, expired);
  }

  @ParameterizedTest
  @CsvSource({"0, false", "1, true"})
  void soDoesTheDenialOfASession(long limit, boolean expired) {
    Simulation world = new Simulation(1, 64);
    Answer.Builder denied = Answer.newBuilder().setReason(Reason.REASON_DENIED).setLimit(limit);
    world.denial = (dial, request) -> Optional.of(denied.setKey(request.getOpen().getKey()));
    assertDenied(world, expired);
  }

  @ParameterizedTest
  @CsvSource({
    "other words, 41, true",
    "other words, '', true",
    "'the token expired at noon, and no open session uses it', '', false"
  })
  void soDoesTheRefusalOfAConnection(String message, String markedBy, boolean expired) {
    Simulation world = new Simulation(1, 64);
    var refusal = new Disconnect(Disconnect.Kind.UNAUTHENTICATED, message, expired, markedBy);
    world.refusal = dial -> Optional.of(refusal);
    assertDenied(world, expired);
  }

  private static void assertDenied(Simulation world, boolean expired) {
    var call = world.acquire(Acquire.newBuilder().setLock("a"), 0, FOREVER);
    Throwable failure = assertThrows(CompletionException.class, () -> world.await(call)).getCause();
    assertInstanceOf(AccessDeniedException.class, failure);
    assertEquals(expired, failure.getCause() instanceof ExpiredToken);
  }
}
