package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_INVALID;

import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;

/** Ends a request before it has changed anything. */
final class Rejection extends RuntimeException {
  private static final long serialVersionUID = 1;

  final Reason reason;
  final String detail;

  Rejection(Reason reason, String detail) {
    super(detail, null, false, false);
    this.reason = reason;
    this.detail = detail;
  }

  static Rejection invalid(String detail) {
    return new Rejection(REASON_INVALID, detail);
  }

  Answer.Builder answer() {
    return Answer.newBuilder().setReason(reason).setDetail(detail);
  }
}
