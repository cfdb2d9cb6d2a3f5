/**
 * The client for dlm, a distributed lock manager. Start at {@link dlm.client.Dlm}.
 *
 * <p>Everything but builders and streams is safe for concurrent use. Futures complete, and
 * callbacks run, on threads of the client that do nothing else, so they may block.
 */
@NullMarked
package dlm.client;

import org.jspecify.annotations.NullMarked;
