// Package recipes tests the manual's shell and CI recipes that hold a lock, as they stand there.
//
// Each recipe runs under bash and dash, and meets each fault that applies to it, while it waits for the
// lock and while it holds it. Its work is a program that the test controls: it reports signals, and
// ends when told to. A run can show these flaws:
//
//	overlap          another client gets the lock while the work still runs
//	startsCancelled  work starts after a cancellation, or after the revocation of a wait
//	hidesFailure     it exits with 0 although it was cancelled, lost its lock, or its work failed
//	leavesLock       the lock is not free once all its processes have ended
//	givesUp          it does not complete after a failover, a repeated first step or a daemon's start
//	hangs            it does not react as its shell and its commands should
//
// A recipe may have a flaw only if the section of the manual that shows it says so: see caveat.
//
// Some recipes also promise an order, a newest build or a device. Their own tests run several jobs at
// once, and kill or cancel one of them, or kill the leader.
//
// The recipes for pipelines also run with GitHub's tokens, which expire at drawn moments. So do those of
// the last release, which must work while their token lasts.
//
// The recipes with --detach, and the GitHub action, meet drawn plans instead: see detached_linux_test.go.
//
// No flaw depends on a duration. The test waits for each right reaction, and its pauses only give a
// wrong one the time to show. Every TTL is raised to an hour.
//
// To judge the recipes of another commit, pass a checkout of it: go test ./test/recipes -manual=DIR.
package recipes
