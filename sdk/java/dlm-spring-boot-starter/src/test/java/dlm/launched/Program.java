package dlm.launched;

import dlm.boot.DlmAutoConfiguration;
import dlm.boot.WithLock;
import dlm.testing.FakeCluster;
import org.springframework.aot.AotDetector;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;

/** The application that WithLockLaunchTest starts in its own JVM. It prints who holds the lock. */
@Configuration(proxyBeanMethods = false)
@EnableTransactionManagement(proxyTargetClass = true)
@ImportAutoConfiguration(DlmAutoConfiguration.class)
public class Program {
  private static final String LOCK = "shop/account%2F1";

  public static class Accounts {
    @WithLock(key = "'account/' + #id", waitAtMost = "${shop.wait}")
    @Transactional
    public void withdraw(long id) {}
  }

  public static class Reports {
    @WithLock(key = "'account/' + #id")
    public String holders(long id, FakeCluster fake) {
      return fake.holders(LOCK).toString();
    }
  }

  @SuppressWarnings("serial")
  public static class Manager extends AbstractPlatformTransactionManager {
    private final FakeCluster fake;

    Manager(FakeCluster fake) {
      this.fake = fake;
    }

    @Override
    protected Object doGetTransaction() {
      return this;
    }

    @Override
    protected void doBegin(Object transaction, TransactionDefinition definition) {
      System.out.println("begin " + fake.holders(LOCK));
    }

    @Override
    protected void doCommit(DefaultTransactionStatus status) {
      System.out.println("commit " + fake.holders(LOCK));
    }

    @Override
    protected void doRollback(DefaultTransactionStatus status) {}
  }

  @Bean
  FakeCluster fake() {
    return new FakeCluster();
  }

  @Bean
  Manager manager(FakeCluster fake) {
    return new Manager(fake);
  }

  @Bean
  Accounts accounts() {
    return new Accounts();
  }

  @Bean
  Reports reports() {
    return new Reports();
  }

  public static void main(String[] args) {
    try (var context = SpringApplication.run(Program.class, args)) {
      FakeCluster fake = context.getBean(FakeCluster.class);
      System.out.println("AOT " + AotDetector.useGeneratedArtifacts());
      context.getBean(Accounts.class).withdraw(1);
      System.out.println("report " + context.getBean(Reports.class).holders(1, fake));
      System.out.println("end " + fake.holders(LOCK));
    }
  }
}
