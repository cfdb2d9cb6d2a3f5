package dlm.client.internal.engine;

/** A clock sample (R1): cluster time reached the stamp between these two local times. */
record Sample(long sent, long arrived, long stamp) {}
