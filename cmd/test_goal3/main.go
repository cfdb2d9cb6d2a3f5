// Command test_goal3 checks that a lock expires when its holder stops renewing, and no earlier.
package main

import "dlm/cmd/internal/goals"

func main() { goals.Main(goals.Timeout) }
