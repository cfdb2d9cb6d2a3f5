package dlm.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.Dlm;
import dlm.testing.FakeCluster;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.ExecutionException;

/** The driver for the fake. */
public final class FakeDriver extends Driver {
  private final FakeCluster fake = new FakeCluster();

  private FakeDriver() {}

  public static void main(String[] args) throws IOException {
    new FakeDriver().serve();
  }

  @Override
  Dlm connect(Command command) {
    return fake.client(command.text("label"));
  }

  @Override
  void perform(Command command, Map<String, Object> reply)
      throws InterruptedException, ExecutionException, IOException {
    if (command.has("client")) {
      super.perform(command, reply);
      return;
    }
    String name = command.text("lock");
    int number = Math.toIntExact(command.number("number"));
    switch (command.op()) {
      case "lookup" -> {
        reply.put("holders", fake.holders(name));
        reply.put("waiters", fake.waiters(name));
      }
      case "revoke" -> fake.revoke(name);
      case "expire" -> fake.lose(name);
      case "resize" -> fake.setPool(name, number);
      case "apply" -> fake.applyInventory(name, command.inventory());
      case "disable" -> fake.disableSlot(name, number);
      case "enable" -> fake.enableSlot(name, number);
      case "remove" -> fake.removePool(name);
      case "begin_outage" -> fake.beginOutage();
      case "end_outage" -> fake.endOutage();
      case "read" -> reply.put("value", new String(fake.read(name), UTF_8));
      default -> super.perform(command, reply);
    }
  }
}
