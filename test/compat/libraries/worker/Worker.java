import dlm.client.Dlm;
import dlm.client.Partition;
import java.util.Scanner;

/** The worker of main.go, in Java. */
public class Worker {
  public static void main(String[] args) {
    Thread main = Thread.currentThread();
    Thread.ofPlatform().daemon().start(() -> interruptAtEndOfInput(main));
    try (Dlm dlm = Dlm.fromEnvironment()) {
      dlm.divide("orders", 12, Worker::work);
    } catch (InterruptedException left) {
      // The input has ended.
    }
  }

  private static void interruptAtEndOfInput(Thread thread) {
    new Scanner(System.in).forEachRemaining(_ -> {});
    thread.interrupt();
  }

  private static void work(Partition partition) throws InterruptedException {
    System.out.println("start " + partition.number());
    try {
      while (!partition.shouldStop()) {
        Thread.sleep(100);
      }
    } finally {
      System.out.println("stop " + partition.number());
    }
  }
}
