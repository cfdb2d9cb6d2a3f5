// Package fault defines, draws and injects the faults. It also plays the operator, who restarts
// servers, restores corrupt bytes, replaces members and takes backups.
//
// Some faults demand one particular reaction: recovery must refuse this corrupt frame, or this leader
// must be replaced in time. Such a fault asserts that itself. Everything else is in package check.
//
// To add a fault, give it a name and a row in kinds.go, and a rate in draw.go. If it can outlast the
// plan's faults, end it in [Injector.Heal]. That cancels no timers, so a callback must test Healed.
package fault
