//go:build release0.3 || release0.4

package wholecluster

// schedule is empty, because the clients of these releases cannot run history plans.
type schedule struct{}
