package dlm.bench;

import dlm.client.Dlm;
import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** One client of a library, with its default settings. It lasts as long as the process. */
interface Locks {
  /** A lock that one thread uses repeatedly. */
  interface Mutex {
    /** Waits for the lock. Closing the result waits until the server has confirmed the release. */
    AutoCloseable acquire() throws Exception;
  }

  Mutex named(String name);

  static Locks connect(String library, String address) {
    return switch (library) {
      case "dlm" -> dlm(address);
      case "redisson" -> redisson(address);
      case "curator" -> curator(address);
      default -> throw new IllegalArgumentException("there is no library " + library);
    };
  }

  private static Locks dlm(String address) {
    Dlm client = Dlm.builder().environment(Map.of()).servers(address).build();
    return name -> client.lock(name)::acquire;
  }

  private static Locks redisson(String address) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + address);
    RedissonClient client = Redisson.create(config);
    return name -> {
      RFencedLock lock = client.getFencedLock(name);
      return () -> {
        lock.lockAndGetToken();
        return lock::unlock;
      };
    };
  }

  private static Locks curator(String address) {
    CuratorFramework client =
        CuratorFrameworkFactory.newClient(address, new ExponentialBackoffRetry(1000, 3));
    client.start();
    return name -> {
      InterProcessMutex lock = new InterProcessMutex(client, "/" + name);
      return () -> {
        lock.acquire();
        return lock::release;
      };
    };
  }
}
