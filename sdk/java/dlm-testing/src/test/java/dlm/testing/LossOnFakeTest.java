package dlm.testing;

import dlm.client.Dlm;
import dlm.client.LossRules;
import org.junit.jupiter.api.AfterEach;

class LossOnFakeTest implements LossRules {
  private final FakeCluster fake = new FakeCluster();
  private final Dlm app = fake.client("app");
  private final Dlm rival = fake.client("rival");

  @AfterEach
  void close() {
    fake.close();
  }

  @Override
  public Dlm app() {
    return app;
  }

  @Override
  public Dlm rival() {
    return rival;
  }

  @Override
  public String name() {
    return "job";
  }

  @Override
  public void revoke(String lock) {
    fake.revoke(lock);
  }

  @Override
  public void setPool(String lock, int size) {
    fake.setPool(lock, size);
  }
}
