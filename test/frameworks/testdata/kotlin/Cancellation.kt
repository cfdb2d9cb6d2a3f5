// Tests withLock, which comes from the Java client's README. An orphaned hold makes a test hang.

import dlm.client.Dlm
import dlm.client.LockRequest
import java.io.IOException
import java.time.Duration
import java.util.concurrent.atomic.AtomicInteger
import kotlin.random.Random
import kotlinx.coroutines.*

private val client: Dlm = Dlm.fromEnvironment()
private val request: LockRequest = client.lock("kotlin").ttl(Duration.ofHours(1))

/** Blocks the thread, so that its coroutines cannot resume meanwhile. */
private fun blockUntil(holders: Int, waiters: Int) {
  while (client.lookup("kotlin").let { it.holders().size != holders || it.waiters().size != waiters }) {
    Thread.sleep(10)
  }
}

private suspend fun resultsAndFailures() {
  check(request.withLock { hold -> client.check("kotlin", hold.token()) })
  check(request.withLock<String?> { null } == null)
  check(runCatching { request.withLock { throw IOException() } }.exceptionOrNull() is IOException)
}

private suspend fun cancelledInTheQueue(): Unit = coroutineScope {
  request.acquire().use {
    val job = launch(start = CoroutineStart.UNDISPATCHED) { request.withLock { error("has run") } }
    blockUntil(holders = 1, waiters = 1)
    job.cancelAndJoin()
    blockUntil(holders = 1, waiters = 0)
  }
}

private suspend fun cancelledBeforeItResumes(): Unit = coroutineScope {
  repeat(20) {
    val job = launch(start = CoroutineStart.UNDISPATCHED) { request.withLock { error("has run") } }
    blockUntil(holders = 1, waiters = 0)
    job.cancelAndJoin()
    request.withLock {}
  }
}

private suspend fun cancelledWhileAChildWorks(): Unit = coroutineScope {
  val started = CompletableDeferred<Unit>()
  val cleanedUp = CompletableDeferred<Unit>()
  val job = launch {
    request.withLock {
      launch {
        try {
          started.complete(Unit)
          awaitCancellation()
        } finally {
          withContext(NonCancellable) { cleanedUp.await() }
        }
      }
    }
  }
  started.await()
  job.cancel()
  val rival = withContext(Dispatchers.IO) { request.tryAcquire(Duration.ofMillis(200)) }
  cleanedUp.complete(Unit)
  check(rival.isEmpty) { "the lock was released during the cleanup" }
}

private suspend fun drawnTimeouts(): Unit = coroutineScope {
  val inside = AtomicInteger()
  for (seed in 1..8) {
    val random = Random(seed)
    launch(Dispatchers.Default) {
      repeat(100) {
        withTimeoutOrNull(random.nextLong(1, 80)) {
          request.withLock {
            check(inside.incrementAndGet() == 1) { "two coroutines hold the lock" }
            withContext(NonCancellable) { delay(3) }
            inside.decrementAndGet()
          }
        }
      }
    }
  }
}

fun main(): Unit = runBlocking {
  // The close of an idle session would free an orphan.
  client.lock("anchor").ttl(Duration.ofHours(1)).acquire()
  val tests = listOf(
    ::resultsAndFailures,
    ::cancelledInTheQueue,
    ::cancelledBeforeItResumes,
    ::cancelledWhileAChildWorks,
    ::drawnTimeouts,
  )
  for (test in tests) {
    println(test.name)
    test()
    request.withLock {}
  }
}
