package dlm.example;

import static org.assertj.core.api.Assertions.assertThat;

import dlm.client.LeaderObserver;
import dlm.testing.FakeCluster;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.ActiveProfiles;

// Without the fake, the missing CA fails the start before any job reaches a server.
@SpringBootTest({"RECORDS=target/records.log", "dlm.client.ca=missing.crt"})
@ActiveProfiles("local")
class LocalProfileTest {
  @Test
  @Timeout(300)
  void electsThisCopy(@Autowired FakeCluster cluster) throws InterruptedException {
    LeaderObserver election = cluster.client("test").observe("shop/locks/dispatcher");
    var leader = election.next();
    assertThat(leader.isPresent() ? leader : election.next()).isPresent();
  }
}
