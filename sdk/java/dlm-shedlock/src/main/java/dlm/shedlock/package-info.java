/** A ShedLock provider on dlm. */
@NullMarked
package dlm.shedlock;

import org.jspecify.annotations.NullMarked;
