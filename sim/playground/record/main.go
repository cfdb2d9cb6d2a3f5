// Record writes a run in which a planted bug violates a guarantee, for the playground to replay.
// Run it in a disposable copy of the sources:
//
//	patch -p1 < test/mutants/patches/*/BUG.patch
//	go run ./sim/playground/record -promise=G2 > BUG.json
//
// Then copy BUG.json to sim/playground/bugs and add it to bugs.go.
package main

import (
	"flag"
	"fmt"
	"os"

	"dlm/sim/playground"
)

func main() {
	promise := flag.String("promise", "", "that the bug breaks, such as G2")
	text := flag.String("text", "", "what has to be in the checker's words")
	tries := flag.Int("tries", 100, "runs among which the shortest is chosen")
	servers := flag.Int("servers", 1, "in the scenario")
	loss := flag.Int("loss", 2, "percent of messages that are lost")
	flag.Parse()
	scenario := playground.Scenario{Servers: *servers, Clients: 3, Loss: *loss, Faults: []playground.Fault{
		{Kind: "cut", Client: true, Machine: 0, At: 1, For: 4}, {Kind: "power", At: 6, For: 1},
	}}
	data, err := playground.Record(*promise, *text, scenario, *tries)
	if err == nil {
		_, err = os.Stdout.Write(data)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
