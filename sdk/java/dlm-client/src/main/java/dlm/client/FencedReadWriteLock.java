package dlm.client;

import java.util.concurrent.locks.ReadWriteLock;

/**
 * The result of {@link LockRequest#asReadWriteLock}. A writer can take the read lock, but other
 * readers wait until it has unlocked both. A reader cannot take the write lock: see {@link
 * FencedLock}.
 *
 * @param readLock the shared lock
 * @param writeLock the exclusive lock
 */
public record FencedReadWriteLock(FencedLock readLock, FencedLock writeLock)
    implements ReadWriteLock {}
