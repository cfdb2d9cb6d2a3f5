package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.FOREVER;

import dlm.client.Dlm;
import dlm.client.InvalidArgumentException;
import dlm.client.LeaderObserver;
import dlm.client.LockRequest;
import dlm.client.LockState;
import dlm.client.Partition;
import dlm.client.StoredFile;
import dlm.client.WorkerOptions;
import dlm.client.WorkerStatus;
import dlm.client.internal.engine.LockOptions;
import dlm.v1.Dlm.Acquire;
import java.io.InputStream;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;

/** The implementation of {@link Dlm}. */
final class Client implements Dlm {
  final EventLoop loop;
  final boolean inMemory;

  final Ownerships owners = new Ownerships();
  final ThreadHolds threadHolds = new ThreadHolds();

  /** The running calls of fleets, oldest first. */
  private final Queue<FleetWorker> workers = new ConcurrentLinkedQueue<>();

  private final Queries queries;
  private final Runnable closer;

  Client(EventLoop loop) {
    this(loop, loop::close, /* inMemory= */ false);
  }

  Client(EventLoop loop, Runnable closer, boolean inMemory) {
    this.inMemory = inMemory;
    this.closer = closer;
    this.loop = loop;
    queries = new Queries(loop);
    loop.watch(this);
  }

  @Override
  public LockRequest lock(String name) {
    return request(name, Acquire.newBuilder());
  }

  @Override
  public LockRequest lockAll(List<String> names) {
    if (names.isEmpty()) {
      throw new InvalidArgumentException("the list of locks is empty");
    }
    return request(
        names.get(0),
        Acquire.newBuilder().addAllAlso(names.stream().skip(1).map(Arguments::name).toList()));
  }

  @Override
  public LockRequest semaphore(String name, int permits) {
    return request(
            name,
            Acquire.newBuilder().setPermits(Arguments.positive("the number of permits", permits)))
        .shared();
  }

  @Override
  public LockRequest pool(String name) {
    return request(name, Acquire.newBuilder().setPool(true)).shared();
  }

  @Override
  public LockRequest lead(String name, String value) {
    return lock(name).value(value).stopEarly();
  }

  private LockRequest request(String name, Acquire.Builder acquire) {
    acquire.setLock(Arguments.name(name)).setBehindOwn(true);
    return new ClientLockRequest(this, new LockOptions(acquire.build(), 0, false, false), FOREVER);
  }

  @Override
  public LeaderObserver observe(String name) {
    return observe(name, Duration.ofSeconds(15));
  }

  @Override
  public LeaderObserver observe(String name, Duration within) {
    return new ClientObserver(loop, Arguments.name(name), Arguments.positive("within", within));
  }

  @Override
  public void divide(String name, int n, Partition.Work work) throws InterruptedException {
    divide(name, n, WorkerOptions.DEFAULTS, work);
  }

  @Override
  public void divide(String name, int n, Duration ttl, Partition.Work work)
      throws InterruptedException {
    divide(name, n, WorkerOptions.DEFAULTS.withTtl(ttl), work);
  }

  @Override
  public void divide(String name, int n, WorkerOptions options, Partition.Work work)
      throws InterruptedException {
    runWorker(name, OptionalInt.of(n), options, work);
  }

  @Override
  public void dividePool(String name, WorkerOptions options, Partition.Work work)
      throws InterruptedException {
    runWorker(name, OptionalInt.empty(), options, work);
  }

  private void runWorker(String name, OptionalInt n, WorkerOptions options, Partition.Work work)
      throws InterruptedException {
    FleetRequests requests = new FleetRequests(this, name, n, options);
    long grace = Arguments.nanos("the grace", options.grace());
    FleetWorker worker = new FleetWorker(loop, requests, grace, work);
    workers.add(worker);
    try {
      worker.run();
    } finally {
      workers.remove(worker);
    }
  }

  @Override
  public WorkerStatus workerStatus(String name) {
    Arguments.name(name);
    return workers.stream()
        .filter(worker -> worker.fleet().equals(name))
        .findFirst()
        .map(FleetWorker::status)
        .orElseGet(() -> new WorkerStatus(WorkerStatus.State.STOPPED, Optional.empty(), List.of()));
  }

  @Override
  public LockState lookup(String name) throws InterruptedException {
    return Futures.await(queries.lookup(name));
  }

  @Override
  public CompletableFuture<LockState> lookupAsync(String name) {
    return Futures.publish(queries.lookup(name), loop::dispatch);
  }

  @Override
  public boolean check(String name, long token) throws InterruptedException {
    return Futures.await(queries.check(name, token));
  }

  @Override
  public CompletableFuture<Boolean> checkAsync(String name, long token) {
    return Futures.publish(queries.check(name, token), loop::dispatch);
  }

  @Override
  public List<StoredFile> files(String prefix) throws InterruptedException {
    return Futures.await(queries.files(prefix));
  }

  @Override
  public CompletableFuture<List<StoredFile>> filesAsync(String prefix) {
    return Futures.publish(queries.files(prefix), loop::dispatch);
  }

  @Override
  public InputStream read(String file) throws InterruptedException {
    return new FileStream(queries, Futures.await(queries.readFile(Arguments.name(file), 0)));
  }

  @Override
  public void close() {
    closer.run();
  }
}
