package dlm.client.internal;

import dlm.client.internal.engine.Engine;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The calls that an engine has taken and not answered. An engine that fails in the middle of a step
 * may have lost track of them. Only the thread that runs the engine uses the set.
 */
@SuppressWarnings("CollectionUndefinedEquality") // identity is meant
final class OpenCalls {
  private final Set<CompletableFuture<?>> open = new HashSet<>();

  void add(Call<?> call) {
    open.add(call);
  }

  void remove(CompletableFuture<?> call) {
    open.remove(call);
  }

  void failAll(Supplier<RuntimeException> why) {
    for (CompletableFuture<?> call : List.copyOf(open)) {
      call.completeExceptionally(why.get());
    }
  }

  /**
   * A command and its result. Callers may only cancel it. It stays open until its dependents have
   * run, because a further completion runs those that an error has left behind.
   */
  final class Call<T> extends CompletableFuture<T> implements Consumer<Engine> {
    private final BiConsumer<Engine, CompletableFuture<T>> command;

    Call(BiConsumer<Engine, CompletableFuture<T>> command) {
      this.command = command;
    }

    @Override
    public void accept(Engine engine) {
      command.accept(engine, this);
    }

    @Override
    public boolean complete(T value) {
      boolean first = super.complete(value);
      remove(this);
      return first;
    }

    @Override
    public boolean completeExceptionally(Throwable failure) {
      boolean first = super.completeExceptionally(failure);
      remove(this);
      return first;
    }
  }
}
