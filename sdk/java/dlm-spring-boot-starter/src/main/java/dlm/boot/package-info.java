/** Configures dlm in Spring Boot 3 and 4. */
@NullMarked
package dlm.boot;

import org.jspecify.annotations.NullMarked;
