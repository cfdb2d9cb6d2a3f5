// Command test_goal4 checks that a former holder's token is rejected.
package main

import "dlm/cmd/internal/goals"

func main() { goals.Main(goals.Fencing) }
