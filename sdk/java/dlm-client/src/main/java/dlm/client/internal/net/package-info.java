/** Addresses, credentials and sockets. This package only moves bytes. Not a public API. */
@NullMarked
package dlm.client.internal.net;

import org.jspecify.annotations.NullMarked;
