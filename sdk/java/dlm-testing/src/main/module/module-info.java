/** An in-memory dlm cluster for tests. */
module dlm.testing {
  requires transitive dlm.client;

  exports dlm.testing;
  exports dlm.testing.internal to dlm.boot;
}
