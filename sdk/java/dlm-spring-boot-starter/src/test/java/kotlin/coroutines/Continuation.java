package kotlin.coroutines;

/** Stands in for the last parameter of a suspending function. */
public interface Continuation<T> {}
