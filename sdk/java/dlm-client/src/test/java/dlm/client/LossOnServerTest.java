package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.List;
import org.junit.jupiter.api.Test;

class LossOnServerTest extends ServerTestBase implements LossRules {
  @Override
  public Dlm app() {
    return dlm;
  }

  @Override
  public Dlm rival() {
    return rival;
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public void revoke(String lock) throws Exception {
    server.dlm("revoke " + lock);
  }

  @Override
  public void setPool(String lock, int size) throws Exception {
    server.dlm("pools set " + lock + " --size " + size);
  }

  /** The client repeats a release until it is closed, which a program need not do. */
  @Test
  void noThreadOfTheClientKeepsTheJvmAlive() throws Exception {
    request.acquireAsync().get().releaseAsync().get();
    List<Thread> threads =
        Thread.getAllStackTraces().keySet().stream()
            .filter(thread -> thread.getName().startsWith("dlm-"))
            .toList();
    assertFalse(threads.isEmpty());
    assertEquals(List.of(), threads.stream().filter(thread -> !thread.isDaemon()).toList());
  }
}
