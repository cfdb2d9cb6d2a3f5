package dlm.client.internal;

import static dlm.client.internal.engine.FleetLock.MEMBERS;
import static dlm.client.internal.engine.FleetLock.PARTITIONS;

import dlm.client.AccessDeniedException;
import dlm.client.ClusterMismatchException;
import dlm.client.DlmException;
import dlm.client.InvalidArgumentException;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.LockState;
import dlm.client.Loss;
import dlm.client.NotFoundException;
import dlm.client.ServerTooOldException;
import dlm.client.TlsException;
import dlm.client.WorkerOptions;
import dlm.client.internal.engine.ExpiredToken;
import dlm.client.internal.engine.FleetLock;
import dlm.client.internal.engine.FleetMember;
import dlm.client.internal.engine.FleetView;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** The requests of a fleet's worker, and which of their failures end its call. */
final class FleetRequests {
  final String fleet;

  /** Empty if the fleet divides a pool. */
  final OptionalInt partitions;

  private final EventLoop loop;
  private final Queries queries;
  private final LockRequest member;
  private final LockRequest partition;

  FleetRequests(Client client, String fleet, OptionalInt partitions, WorkerOptions options) {
    this.fleet = Arguments.name(fleet);
    this.partitions = partitions;
    loop = client.loop;
    queries = new Queries(loop);
    if (partitions.isPresent()) {
      int n = Arguments.positive("the number of partitions", partitions.getAsInt());
      member = withTtl(client.semaphore(MEMBERS.of(fleet), n), options);
      partition = withTtl(client.semaphore(PARTITIONS.of(fleet), n), options);
    } else {
      member = withTtl(client.lock(MEMBERS.of(fleet)).shared(), options);
      partition = withTtl(client.pool(PARTITIONS.of(fleet)), options);
    }
  }

  private static LockRequest withTtl(LockRequest request, WorkerOptions options) {
    return options.ttl().map(request::ttl).orElse(request);
  }

  FleetClaim join(String value) {
    return claim(member.value(value));
  }

  FleetClaim ask() {
    return claim(partition.stopEarly());
  }

  private FleetClaim claim(LockRequest request) {
    return new FleetClaim(loop, ((ClientLockRequest) request).options());
  }

  CompletableFuture<Long> watch(FleetLock lock, long after) {
    return loop.call((engine, result) -> engine.awaitChange(lock.of(fleet), after, result));
  }

  CompletableFuture<FleetView> lookUp() {
    CompletableFuture<LockState> members = queries.lookup(MEMBERS.of(fleet));
    if (partitions.isPresent()) {
      return Futures.map(members, state -> viewOf(state, null));
    }
    CompletableFuture<FleetView> view = new CompletableFuture<>();
    Futures.forward(members, Runnable::run, view, state -> addPool(state, view));
    return view;
  }

  private void addPool(LockState members, CompletableFuture<FleetView> view) {
    Futures.forward(
        queries.slotsInService(PARTITIONS.of(fleet)),
        Runnable::run,
        view,
        inService -> view.complete(viewOf(members, inService)));
  }

  private static FleetView viewOf(LockState state, @Nullable BitSet inService) {
    List<FleetMember> members =
        state.holders().stream()
            .filter(holder -> !holder.revoked())
            .map(holder -> FleetMember.parse(holder.token(), holder.value()))
            .toList();
    return new FleetView(members, !state.waiters().isEmpty(), inService);
  }

  /** Like {@link #incurable}, for the acquire of a partition. */
  Optional<DlmException> incurableAsk(DlmException failure) {
    // A change of the pool can reject waiters. The lookup has already proved the name valid.
    boolean poolHasChanged = partitions.isEmpty() && failure instanceof InvalidArgumentException;
    return poolHasChanged ? Optional.empty() : incurable(failure);
  }

  /** Returns the error that ends the call, unless repeating can cure the failure. */
  Optional<DlmException> incurable(DlmException failure) {
    if (failure instanceof NotFoundException) {
      return Optional.of(missingPool());
    }
    return isIncurable(failure) ? Optional.of(failure) : Optional.empty();
  }

  private NotFoundException missingPool() {
    return new NotFoundException(
        "the fleet \"%s\" has no pool: define \"%s\" with dlm pools"
            .formatted(fleet, PARTITIONS.of(fleet)));
  }

  private static boolean isIncurable(DlmException failure) {
    if (failure instanceof LockLostException lost) {
      return lost.loss().cause() == Loss.Cause.CLIENT_CLOSED;
    }
    if (failure instanceof AccessDeniedException) {
      // Running work must outlast an outage of the token's issuer.
      return !(failure.getCause() instanceof ExpiredToken);
    }
    return failure instanceof InvalidArgumentException
        || failure instanceof ServerTooOldException
        || failure instanceof ClusterMismatchException
        || failure instanceof TlsException;
  }
}
