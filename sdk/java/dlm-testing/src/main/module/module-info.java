/** An in-memory dlm cluster for tests. */
module dlm.testing {
  requires transitive dlm.client;

  exports dlm.testing;
}
