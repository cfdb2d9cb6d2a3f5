// Pack builds the playground, a single HTML file that contains the simulator.
//
//	GOOS=js GOARCH=wasm go build -o FILE.wasm ./sim/playground/wasm
//	go run ./sim/playground/pack -wasm=FILE.wasm -html=FILE.html
package main

import (
	"flag"
	"fmt"
	"os"

	"dlm/sim/playground"
)

func main() {
	wasm := flag.String("wasm", "", "the program, built for js/wasm")
	exec := flag.String("exec", "", "Go's wasm_exec.js")
	html := flag.String("html", "", "where the page goes")
	flag.Parse()
	if err := pack(*wasm, *exec, *html); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
	fmt.Println("open", *html, "in a browser")
}

func pack(wasm, exec, html string) error {
	program, err := os.ReadFile(wasm)
	if err != nil {
		return err
	}
	glue, err := os.ReadFile(exec)
	if err != nil {
		return err
	}
	page, err := playground.Page(program, glue)
	if err != nil {
		return err
	}
	return os.WriteFile(html, page, 0o644)
}
