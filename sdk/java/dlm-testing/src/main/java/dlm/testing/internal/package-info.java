/** For the Spring starter. Not a public API. */
@NullMarked
package dlm.testing.internal;

import org.jspecify.annotations.NullMarked;
