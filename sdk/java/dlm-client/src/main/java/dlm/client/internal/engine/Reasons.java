package dlm.client.internal.engine;

import dlm.client.AccessDeniedException;
import dlm.client.DlmException;
import dlm.client.InvalidArgumentException;
import dlm.client.LimitExceededException;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.NotFoundException;
import dlm.client.ServerTooOldException;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import org.jspecify.annotations.Nullable;

/** What the server's reasons mean for the client. */
final class Reasons {
  private Reasons() {}

  static boolean isOk(Answer answer) {
    return answer.getReason() == Reason.REASON_OK;
  }

  static boolean needsOtherServer(Reason reason) {
    return reason == Reason.REASON_NOT_LEADER || reason == Reason.REASON_UNAVAILABLE;
  }

  static boolean isTransient(Reason reason) {
    return needsOtherServer(reason) || reason == Reason.REASON_OVERLOADED;
  }

  /** Returns whether an answer is not the result of its request (R8). */
  static boolean isRefusal(Answer answer) {
    return switch (answer.getReason()) {
      case REASON_INVALID, REASON_UNSUPPORTED -> false;
      case REASON_WINDOW_FULL -> true;
      default -> isTransient(answer.getReason()) || answer.getIndex() == 0;
    };
  }

  static boolean isExpiredToken(Reason reason, long limit) {
    return reason == Reason.REASON_DENIED && limit != 0;
  }

  static Loss.@Nullable Cause sessionLoss(Reason reason) {
    return switch (reason) {
      case REASON_SESSION_EXPIRED -> Loss.Cause.SESSION_EXPIRED;
      case REASON_SESSION_REVOKED -> Loss.Cause.SESSION_REVOKED;
      case REASON_NO_SESSION, REASON_SESSION_ENDED, REASON_SESSION_CLOSED, REASON_INSTANCE_FENCED ->
          Loss.Cause.SESSION_ENDED;
      default -> null;
    };
  }

  static Loss.@Nullable Cause holdLoss(Reason reason) {
    return switch (reason) {
      case REASON_LOCK_REVOKED -> Loss.Cause.LOCK_REVOKED;
      case REASON_HOLD_LIMIT -> Loss.Cause.HOLD_LIMIT;
      case REASON_STALE_TOKEN -> Loss.Cause.STALE_TOKEN;
      default -> sessionLoss(reason);
    };
  }

  static DlmException exception(Reason reason, String detail) {
    String message = detail.isEmpty() ? reason.name() : detail;
    return switch (reason) {
      case REASON_INVALID, REASON_OTHER_PERMITS, REASON_NOT_EXCLUSIVE, REASON_WRONG_LOCK ->
          new InvalidArgumentException(message);
      case REASON_NOT_LEADER, REASON_OVERLOADED, REASON_UNAVAILABLE, REASON_WINDOW_FULL ->
          new UnavailableException(message);
      case REASON_LIMIT, REASON_DISK_FULL -> new LimitExceededException(message);
      case REASON_DENIED -> new AccessDeniedException(message);
      case REASON_NOT_FOUND -> new NotFoundException(message);
      case REASON_UNSUPPORTED -> new ServerTooOldException(message + "; upgrade the servers");
      default -> new DlmException(message);
    };
  }

  static LockLostException closed() {
    return new LockLostException(new Loss(Loss.Cause.CLIENT_CLOSED, "the client is closed"));
  }
}
