package dlm.client.internal;

import dlm.client.DlmException;
import dlm.client.Leader;
import dlm.client.LeaderObserver;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Remembers what the consumer of an election has seen. */
final class ClientObserver implements LeaderObserver {
  private final EventLoop loop;
  private final String name;
  private final long within;

  /** What the latest call has returned, or is going to. */
  private volatile CompletableFuture<Optional<Leader>> latest = new CompletableFuture<>();

  private volatile Predicate<Optional<Leader>> isKnown = leader -> false;

  ClientObserver(EventLoop loop, String name, long within) {
    this.loop = loop;
    this.name = name;
    this.within = within;
  }

  @Override
  public Optional<Leader> next() throws InterruptedException {
    CompletableFuture<Optional<Leader>> next = nextAsync();
    try {
      return Futures.await(next);
    } catch (InterruptedException e) {
      latest =
          new CompletableFuture<>(); // even if it has a result by now, the caller has not seen it
      next.cancel(false);
      throw e;
    }
  }

  @Override
  public CompletableFuture<Optional<Leader>> nextAsync() {
    Predicate<Optional<Leader>> known = latest.handle(this::knownAfter).getNow(isKnown);
    isKnown = known;
    CompletableFuture<Optional<Leader>> call =
        loop.call((engine, result) -> engine.watch(name, within, known, result));
    CompletableFuture<Optional<Leader>> published = new WaitFuture<>(() -> loop.abandon(call));
    latest = published;
    Futures.deliver(call, loop::dispatch, published, leader -> leader, unwanted -> {});
    return published;
  }

  private Predicate<Optional<Leader>> knownAfter(
      Optional<Leader> seen, @Nullable Throwable failure) {
    if (failure == null) {
      return leader -> leader.equals(seen);
    }
    return failure instanceof DlmException ? leader -> false : isKnown;
  }
}
