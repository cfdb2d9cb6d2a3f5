/** The Java client for dlm. This describes the jar, which contains a relocated protobuf runtime. */
module dlm.client {
  requires java.logging; // for protobuf

  exports dlm.client;
  exports dlm.client.internal to dlm.testing;
  exports dlm.client.internal.net to dlm.testing;
  exports dlm.client.internal.protobuf to dlm.testing;
  exports dlm.client.internal.v1 to dlm.testing;
}
