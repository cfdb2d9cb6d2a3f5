package dlm.client.internal;

import dlm.client.LockState;
import dlm.client.StoredFile;
import dlm.v1.Dlm.CheckToken;
import dlm.v1.Dlm.FileInfo;
import dlm.v1.Dlm.GetLock;
import dlm.v1.Dlm.ListFiles;
import dlm.v1.Dlm.ListPools;
import dlm.v1.Dlm.LockInfo;
import dlm.v1.Dlm.Mode;
import dlm.v1.Dlm.PoolInfo;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.ReadFile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Turns reads, and their pages, into the public records. */
final class Queries {
  private final EventLoop loop;

  Queries(EventLoop loop) {
    this.loop = loop;
  }

  private CompletableFuture<ReadAnswer> read(Read.Builder read) {
    return loop.call((engine, result) -> engine.read(read, result));
  }

  CompletableFuture<Boolean> check(String name, long token) {
    CheckToken.Builder check =
        CheckToken.newBuilder().setLock(Arguments.name(name)).setToken(token);
    return Futures.map(read(Read.newBuilder().setCheckToken(check)), ReadAnswer::getCurrent);
  }

  CompletableFuture<ReadAnswer> readFile(String file, long offset) {
    return read(
        Read.newBuilder()
            .setReadFile(
                ReadFile.newBuilder().setFile(file).setOffset(offset).setBytes(256 << 10)));
  }

  CompletableFuture<List<StoredFile>> files(String prefix) {
    CompletableFuture<List<StoredFile>> result = new CompletableFuture<>();
    filesFrom(
        ListFiles.newBuilder().setPrefix(Arguments.text("the prefix", prefix)).setLimit(1000),
        new ArrayList<>(),
        result);
    return result;
  }

  private void filesFrom(
      ListFiles.Builder page, List<StoredFile> found, CompletableFuture<List<StoredFile>> result) {
    Futures.forward(
        read(Read.newBuilder().setListFiles(page)),
        Runnable::run,
        result,
        answer -> {
          for (FileInfo file : answer.getFilesList()) {
            found.add(new StoredFile(file.getFile(), file.getLock(), file.getLength()));
            page.setAfter(file.getFile());
          }
          if (answer.getMore()) {
            filesFrom(page, found, result);
          } else {
            result.complete(List.copyOf(found));
          }
        });
  }

  CompletableFuture<BitSet> slotsInService(String pool) {
    Read.Builder list = Read.newBuilder().setListPools(ListPools.newBuilder().setPool(pool));
    return Futures.map(read(list), answer -> inService(answer.getPools(0)));
  }

  private static BitSet inService(PoolInfo pool) {
    BitSet slots = new BitSet();
    slots.set(0, Math.toIntExact(pool.getSize()));
    new SlotList(pool.getVacantList()).forEach(slots::clear);
    pool.getDisabledList().forEach(disabled -> slots.clear(Math.toIntExact(disabled.getSlot())));
    return slots;
  }

  CompletableFuture<LockState> lookup(String name) {
    CompletableFuture<LockState> result = new CompletableFuture<>();
    lookupFrom(GetLock.newBuilder().setLock(Arguments.name(name)), LockInfo.newBuilder(), result);
    return result;
  }

  private void lookupFrom(
      GetLock.Builder page, LockInfo.Builder found, CompletableFuture<LockState> result) {
    Futures.forward(
        read(Read.newBuilder().setGetLock(page)),
        loop::dispatch,
        result,
        answer -> {
          LockInfo lock = answer.getLock();
          found.mergeFrom(lock);
          if (!lock.getMore()) {
            result.complete(stateOf(found.build(), answer.getStamp()));
            return;
          }
          if (lock.getWaitersCount() > 0) {
            page.clearAfterHolder().setAfterWaiter(lock.getWaiters(lock.getWaitersCount() - 1));
          } else {
            page.setAfterHolder(lock.getHolders(lock.getHoldersCount() - 1));
          }
          lookupFrom(page, found, result);
        });
  }

  private static LockState stateOf(LockInfo lock, long now) {
    List<LockState.Holder> holders = new ArrayList<>();
    for (var holder : lock.getHoldersList()) {
      holders.add(
          new LockState.Holder(
              holder.getLabel(),
              holder.getWho(),
              holder.getToken(),
              holder.getMode() == Mode.MODE_SHARED,
              holder.getValue().toStringUtf8(),
              new SlotList(holder.getSlotsList()),
              between(holder.getGranted(), now),
              holder.getRevoked(),
              holder.getKept()));
    }
    List<LockState.Waiter> waiters = new ArrayList<>();
    for (var waiter : lock.getWaitersList()) {
      waiters.add(
          new LockState.Waiter(
              waiter.getLabel(),
              waiter.getWho(),
              waiter.getMode() == Mode.MODE_SHARED,
              between(waiter.getSince(), now)));
    }
    return new LockState(holders, waiters, between(now, lock.getDelayedUntil()));
  }

  private static Duration between(long from, long to) {
    return Duration.ofNanos(Math.max(0, to - from));
  }
}
