package dlm.bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;

/**
 * The load generator of {@code make bench-java}. Its arguments are a library and a server's
 * address. It reads these commands:
 *
 * <ul>
 *   <li>{@code pairs N} starts N threads that share a client, and have a lock each.
 *   <li>{@code handoff N} starts N threads that share a lock, and have a client each.
 *   <li>{@code stop} ends the threads.
 *   <li>{@code count} changes nothing.
 * </ul>
 *
 * <p>After each it prints three totals: pairs, owner changes, and milliseconds of JIT compilation.
 */
public final class Main {
  private final List<Locks> clients = new ArrayList<>();
  private final Load load = new Load();
  private final String library;
  private final String address;

  private Main(String library, String address) {
    this.library = library;
    this.address = address;
  }

  public static void main(String[] args) throws InterruptedException {
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
      failure.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    new Main(args[0], args[1]).serve(new Scanner(System.in, UTF_8));
    System.exit(0);
  }

  private void serve(Scanner commands) throws InterruptedException {
    while (commands.hasNext()) {
      String command = commands.next();
      switch (command) {
        case "pairs" -> start(commands.nextInt(), false);
        case "handoff" -> start(commands.nextInt(), true);
        case "stop" -> load.stop();
        case "count" -> {}
        default -> throw new IllegalArgumentException("there is no command " + command);
      }
      long compiling = ManagementFactory.getCompilationMXBean().getTotalCompilationTime();
      System.out.println(load.pairs.sum() + " " + load.ownerChanges.sum() + " " + compiling);
    }
  }

  private void start(int threads, boolean contended) throws InterruptedException {
    List<Locks.Mutex> mutexes = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      mutexes.add(contended ? client(i).named("all") : client(0).named("own-" + i));
    }
    load.start(mutexes, contended);
  }

  private Locks client(int index) {
    while (clients.size() <= index) {
      clients.add(Locks.connect(library, address));
    }
    return clients.get(index);
  }
}
