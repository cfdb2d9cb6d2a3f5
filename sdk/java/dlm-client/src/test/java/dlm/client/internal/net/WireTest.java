package dlm.client.internal.net;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.ByteString;
import dlm.client.internal.engine.Disconnect;
import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WireTest {
  private static ByteString field(int number, ByteString value) {
    return ByteString.copyFrom(new byte[] {(byte) (number << 3 | 2), (byte) value.size()})
        .concat(value);
  }

  private static ByteString field(int number, String value) {
    return field(number, ByteString.copyFromUtf8(value));
  }

  @ParameterizedTest
  @CsvSource({
    "16, dlm, EXPIRED, true, ''",
    "16, dlm, EXPIRED_UNUSED, true, 41",
    "16, dlm, OTHER, false, ''",
    "16, gateway, EXPIRED_UNUSED, false, ''",
    "14, dlm, EXPIRED_UNUSED, false, ''"
  })
  void onlyAnErrorInfoMarksAnExpiredToken(
      byte code, String domain, String reason, boolean expired, String unusedIn)
      throws IOException {
    ByteString cluster = field(1, "cluster").concat(field(2, "41"));
    ByteString info = field(1, reason).concat(field(2, domain)).concat(field(3, cluster));
    ByteString detail = field(1, "type.googleapis.com/google.rpc.ErrorInfo").concat(field(2, info));
    ByteString status =
        ByteString.copyFrom(new byte[] {1 << 3, code})
            .concat(field(2, "the token has expired, and no open session uses it"))
            .concat(field(3, detail));
    Disconnect end = Wire.end(status);
    assertEquals(expired, end.tokenExpired());
    assertEquals(unusedIn, end.unusedIn());
  }
}
