// Command test_goal2 checks that duplicate requests have no effect.
package main

import "dlm/cmd/internal/goals"

func main() { goals.Main(goals.Duplicates) }
