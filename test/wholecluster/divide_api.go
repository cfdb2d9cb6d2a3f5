//go:build !release0.12

package wholecluster

import "dlm/client"

// The last release lacks these calls. No plan that is compared with it divides partitions.
func init() {
	dividePool = (*client.Client).DividePool
	workerState = func(c *client.Client, fleet string) (string, bool) {
		state := c.WorkerStatus(fleet).State
		return string(state), state == client.WorkerUnwell
	}
}
