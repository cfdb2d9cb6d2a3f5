/**
 * Every decision of the client, without I/O, threads or a clock. Not a public API. Rule numbers
 * such as R1 refer to docs/protocol.md.
 *
 * <pre>
 * Engine        the inputs: calls, frames and time
 *   Sessions    which session an acquire uses
 *   Acquisition one acquire, until it is granted or withdrawn
 *   Grant       one hold, with its HoldLimit and its Writes
 *   Session     a lease, and its Window of sequence numbers
 *   Reads       lookups, on which a LeaderWatch builds
 *   Outbox      frames and retransmission, of one Exchange for each request
 *   Router      which connection is the link, with which version of the Keyring
 * </pre>
 *
 * <p>Results are futures on which no application code depends directly. Times are nanoseconds.
 */
@NullMarked
package dlm.client.internal.engine;

import org.jspecify.annotations.NullMarked;
