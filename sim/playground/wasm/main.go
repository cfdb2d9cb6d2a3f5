//go:build js && wasm

// Wasm is the simulator compiled for the playground page. It defines window.simulate, which takes a
// scenario as JSON and returns a playground.Answer as JSON.
package main

import (
	"encoding/json"
	"syscall/js"

	"dlm/sim/playground"
)

func main() {
	js.Global().Set("simulate", js.FuncOf(func(_ js.Value, args []js.Value) any {
		done := args[1]
		go func() { // a run blocks on goroutines, which a callback must not do
			b, err := json.Marshal(playground.Run([]byte(args[0].String())))
			if err != nil {
				panic(err) // an Answer can always be encoded
			}
			done.Invoke(string(b))
		}()
		return nil
	}))
	js.Global().Call("simulatorReady")
	select {}
}
