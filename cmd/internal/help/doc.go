// Package help lays out the help of dlm and of the server.
//
// A command has one text, which is shown at two lengths. "--help" prints the short screen, and the
// help command prints everything. The short screen has:
//
//   - the first paragraph of the command's Long, which is one or two sentences
//   - the usage, and the first examples
//   - each flag's description up to its first semicolon, and only the names of the global flags
//   - the command's exit codes
//
// Nothing here runs unless help is shown.
package help
