// Command test_goal1 checks that calls survive packet loss.
package main

import "dlm/cmd/internal/goals"

func main() { goals.Main(goals.Loss) }
