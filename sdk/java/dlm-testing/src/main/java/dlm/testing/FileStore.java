package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_NOT_EXCLUSIVE;
import static dlm.v1.Dlm.Reason.REASON_NOT_FOUND;
import static dlm.v1.Dlm.Reason.REASON_WRONG_LOCK;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.FileInfo;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.ReadFile;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The files. Each is bound to the lock of its first append. */
final class FileStore {
  private record File(String name, long id, String lock, ByteString content) {
    FileInfo describe() {
      return FileInfo.newBuilder()
          .setFile(name)
          .setId(id)
          .setLock(lock)
          .setLength(content.size())
          .build();
    }
  }

  private final Map<String, File> files = new TreeMap<>();
  private final int appendBytes;
  private long lastId;

  FileStore(int appendBytes) {
    this.appendBytes = appendBytes;
  }

  /** Returns the offset of the data. */
  long append(Grant writer, String name, ByteString data) {
    Validation.checkName("file", name);
    if (data.size() > appendBytes) {
      throw Rejection.invalid(
          "the append has " + data.size() + " bytes, but the fake's appendBytes is " + appendBytes);
    }
    File file = files.get(name);
    if (file == null) {
      file = new File(name, ++lastId, writer.lock.name, ByteString.EMPTY);
    }
    checkWriter(writer, file);
    files.put(name, new File(name, file.id, file.lock, file.content.concat(data)));
    return file.content.size();
  }

  void delete(Grant writer, String name) {
    checkWriter(writer, find(name));
    files.remove(name);
  }

  private static void checkWriter(Grant writer, File file) {
    if (writer.claim.isShared()) {
      throw new Rejection(REASON_NOT_EXCLUSIVE, "changing a file needs an exclusive hold");
    }
    if (!file.lock.equals(writer.lock.name)) {
      throw new Rejection(
          REASON_WRONG_LOCK,
          "the file \"%s\" is bound to the lock \"%s\"".formatted(file.name, file.lock));
    }
  }

  List<FileInfo> list(String prefix) {
    return files.values().stream()
        .filter(file -> file.name.startsWith(prefix))
        .map(File::describe)
        .toList();
  }

  ReadAnswer.Builder read(ReadFile page) {
    File file = find(page.getFile());
    int start = (int) Math.min(page.getOffset(), file.content.size());
    int end = (int) Math.min(start + page.getBytes(), file.content.size());
    return ReadAnswer.newBuilder()
        .addFiles(file.describe())
        .setData(file.content.substring(start, end));
  }

  ByteString content(String name) {
    File file = files.get(name);
    return file == null ? ByteString.EMPTY : file.content;
  }

  private File find(String name) {
    Validation.checkName("file", name);
    File file = files.get(name);
    if (file == null) {
      throw new Rejection(REASON_NOT_FOUND, "there is no file \"" + name + "\"");
    }
    return file;
  }
}
