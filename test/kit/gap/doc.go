// Package gap measures for how long clients of a replicated lock service get nothing when its leader goes: three server processes on this
// machine, and clients that take locks all the time. What is told of one service can be told of another.
package gap
