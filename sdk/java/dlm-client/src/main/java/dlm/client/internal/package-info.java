/** Implements the public interfaces on the engine, with threads and a clock. Not a public API. */
@NullMarked
package dlm.client.internal;

import org.jspecify.annotations.NullMarked;
