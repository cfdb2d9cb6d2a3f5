// Package config decides which cluster dlm calls, and with which credentials.
//
// [Paths] and [Reader.Read] find and parse the configuration files. [Merge] is a pure function that
// combines them with the flags and the variables. [Settings.Environment] passes the result on to a
// command.
//
// No error quotes a value from a file, because somebody may have pasted a secret there.
package config
