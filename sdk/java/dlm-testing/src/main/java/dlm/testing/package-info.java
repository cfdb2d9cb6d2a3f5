/** An in-memory cluster for the tests of applications: see {@link dlm.testing.FakeCluster}. */
@NullMarked
package dlm.testing;

import org.jspecify.annotations.NullMarked;
