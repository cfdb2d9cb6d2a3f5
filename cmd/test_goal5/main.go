// Command test_goal5 checks that a killed server loses nothing that it acknowledged.
package main

import "dlm/cmd/internal/goals"

func main() { goals.Main(goals.Crash) }
