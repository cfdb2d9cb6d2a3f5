/** Spring Integration's LockRegistry on dlm. */
@NullMarked
package dlm.spring;

import org.jspecify.annotations.NullMarked;
