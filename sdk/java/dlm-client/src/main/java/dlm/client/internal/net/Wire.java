package dlm.client.internal.net;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import dlm.client.internal.engine.Disconnect;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The bytes around the protobuf messages, as docs/protocol.md draws them. */
final class Wire {
  static final int HEADER_BYTES = 5;
  static final int MAX_MESSAGE_BYTES = 4 << 20;
  static final byte FRAME = 1;
  static final byte END = 2;
  private static final byte TOKEN = 3;
  private static final int UNAVAILABLE = 14;
  private static final int UNAUTHENTICATED = 16;

  private Wire() {}

  static byte[] opening(@Nullable String token, boolean probe, boolean resume) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.writeBytes((token == null ? "DLM\1\r\n\r\n" : "DLM\4\r\n\r\n").getBytes(US_ASCII));
    if (token != null) {
      out.writeBytes(message(TOKEN, token.getBytes(US_ASCII)));
    }
    if (probe) {
      out.writeBytes(message(FRAME, new byte[0]));
    }
    if (resume) {
      out.writeBytes(message(FRAME, new byte[] {0x78, 1}));
    }
    return out.toByteArray();
  }

  static byte[] message(byte kind, byte[] body) {
    return ByteBuffer.allocate(HEADER_BYTES + body.length)
        .put(kind)
        .putInt(body.length)
        .put(body)
        .array();
  }

  /** Decodes a google.rpc.Status, which dlm.proto does not define. */
  static Disconnect end(ByteString status) throws IOException {
    CodedInputStream in = status.newCodedInput();
    Disconnect.Kind kind =
        switch (seek(in, 1) ? in.readInt32() : 0) {
          case UNAVAILABLE -> Disconnect.Kind.UNAVAILABLE;
          case UNAUTHENTICATED -> Disconnect.Kind.UNAUTHENTICATED;
          default -> Disconnect.Kind.BROKEN;
        };
    if (kind != Disconnect.Kind.UNAUTHENTICATED) {
      return new Disconnect(kind, text(status, 2));
    }
    Map<String, ByteString> infos = errorInfos(status);
    boolean expired = infos.containsKey("EXPIRED") || infos.containsKey("EXPIRED_UNUSED");
    String unusedIn = clusterOf(infos.getOrDefault("EXPIRED_UNUSED", ByteString.EMPTY));
    return new Disconnect(kind, text(status, 2), expired, unusedIn);
  }

  /** Returns the google.rpc.ErrorInfo details in dlm's domain, by their reasons. */
  private static Map<String, ByteString> errorInfos(ByteString status) throws IOException {
    Map<String, ByteString> infos = new HashMap<>();
    for (ByteString detail : fields(status, 3)) {
      if (!text(detail, 1).endsWith("/google.rpc.ErrorInfo")) {
        continue;
      }
      ByteString info = ByteString.copyFrom(fields(detail, 2));
      if (text(info, 2).equals("dlm")) {
        infos.put(text(info, 1), info);
      }
    }
    return infos;
  }

  private static String clusterOf(ByteString info) throws IOException {
    for (ByteString metadata : fields(info, 3)) {
      if (text(metadata, 1).equals("cluster")) {
        return text(metadata, 2);
      }
    }
    return "";
  }

  private static String text(ByteString message, int number) throws IOException {
    return ByteString.copyFrom(fields(message, number)).toStringUtf8();
  }

  private static List<ByteString> fields(ByteString message, int number) throws IOException {
    List<ByteString> values = new ArrayList<>();
    CodedInputStream in = message.newCodedInput();
    while (seek(in, number)) {
      values.add(in.readBytes());
    }
    return values;
  }

  private static boolean seek(CodedInputStream in, int number) throws IOException {
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      if (WireFormat.getTagFieldNumber(tag) == number) {
        return true;
      }
      in.skipField(tag);
    }
    return false;
  }
}
