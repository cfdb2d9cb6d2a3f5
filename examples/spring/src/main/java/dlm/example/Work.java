package dlm.example;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import dlm.client.Hold;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.stereotype.Component;

/** Stands for real work: it appends each step to a file, in which an overlap would show. */
@Component
class Work {
  private static final long STEP_MILLIS = 200;

  private final Path file;
  private final String copy;

  Work(@Value("${RECORDS:records.log}") String file, @Value("${COPY:0}") String copy) {
    this.file = Path.of(file);
    this.copy = copy;
  }

  /** Works for seven seconds, whatever happens to the lock. */
  void runToEnd(String job, long token) throws InterruptedException {
    run(job, token, 35, () -> {});
  }

  /** Works for four seconds, and extends the lock before each step. */
  void runExtending(String job, long token, Runnable extend) throws InterruptedException {
    run(job, token, 20, extend);
  }

  /** Works for a second, and throws as soon as the hold has ended. */
  void runWhileHeld(String job, Hold hold) throws InterruptedException {
    run(job, hold.token(), 5, hold::check);
  }

  private void run(String job, long token, int steps, Runnable check) throws InterruptedException {
    for (int step = 0; step < steps; step++) {
      check.run();
      write(job, step == 0 ? "begin" : "step", token);
      Thread.sleep(STEP_MILLIS);
    }
    check.run();
    write(job, "end", token);
  }

  private void write(String job, String event, long token) {
    try {
      Files.writeString(file, job + " " + event + " " + token + " " + copy + "\n", CREATE, APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
