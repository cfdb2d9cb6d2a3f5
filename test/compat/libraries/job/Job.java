import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.Dlm;
import dlm.client.Hold;
import java.util.Scanner;

/** The job of main.go, in Java. */
public class Job {
  public static void main(String[] args) throws InterruptedException {
    String name = args[0];
    try (Dlm dlm = Dlm.fromEnvironment();
        Hold lock = dlm.lock("jobs/" + name).acquire();
        Hold phone = dlm.pool("phones").select("name=" + name).acquire()) {
      Scanner input = new Scanner(System.in);
      while (input.hasNextLine()) {
        lock.append(name + ".log", (input.nextLine() + ",").getBytes(UTF_8));
        phone.check();
        System.out.println(phone.token());
      }
      phone.markClean();
    }
  }
}
