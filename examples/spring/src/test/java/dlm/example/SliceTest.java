package dlm.example;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.boot.AutoConfigureFakeCluster;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.autoconfigure.json.JsonTest;

@JsonTest
@AutoConfigureFakeCluster
class SliceTest {
  @Autowired FakeCluster cluster;
  @Autowired DlmLockRegistry registry;

  @Test
  void locksInTheFake() {
    assertThat(registry.obtain("accounts").tryLock()).isTrue();
    assertThat(cluster.holders("shop/locks/accounts")).hasSize(1);
  }
}
