package dlm.client.internal;

import dlm.client.DlmException;
import dlm.client.NotFoundException;
import dlm.v1.Dlm.FileInfo;
import dlm.v1.Dlm.ReadAnswer;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.Objects;

/** Reads one stored file page by page, and fails rather than continue in its replacement. */
final class FileStream extends InputStream {
  private final Queries queries;
  private final FileInfo file;
  private ByteBuffer page;
  private long offset;

  FileStream(Queries queries, ReadAnswer first) {
    this.queries = queries;
    file = first.getFiles(0);
    page = first.getData().asReadOnlyByteBuffer();
  }

  @Override
  public int available() {
    return (int) Math.min(page.remaining(), file.getLength() - offset);
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
  }

  @Override
  public int read(byte[] into, int start, int length) throws IOException {
    Objects.checkFromIndexSize(start, length, into.length);
    if (length == 0) {
      return 0;
    }
    if (offset == file.getLength()) {
      return -1;
    }
    if (!page.hasRemaining()) {
      page = nextPage();
    }
    int count = Math.min(length, available());
    page.get(into, start, count);
    offset += count;
    return count;
  }

  private ByteBuffer nextPage() throws IOException {
    try {
      ReadAnswer answer = Futures.await(queries.readFile(file.getFile(), offset));
      if (answer.getFiles(0).getId() != file.getId() || answer.getData().isEmpty()) {
        throw new NotFoundException(
            "the file \"" + file.getFile() + "\" was replaced during the read");
      }
      return answer.getData().asReadOnlyByteBuffer();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while reading " + file.getFile());
    } catch (DlmException e) {
      throw new IOException(e.getMessage(), e);
    }
  }
}
