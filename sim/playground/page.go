package playground

import (
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/base64"
	"encoding/json"
	"html/template"

	"dlm/sim/timeline"
)

//go:embed page bugs
var files embed.FS

// bug is a recorded run of code with a planted bug. The recording is bugs/NAME.json.
type bug struct {
	Name  string `json:"-"` // of the mutant in test/mutants/patches
	Title string `json:"title"`
	Text  string `json:"text"`
	Page  string `json:"page"`
}

// Page returns the playground as one HTML file. program is the simulator as WebAssembly, and glue is
// Go's wasm_exec.js.
func Page(program, glue []byte) ([]byte, error) {
	recorded := bugs()
	for i := range recorded {
		data, err := files.ReadFile("bugs/" + recorded[i].Name + ".json")
		if err != nil {
			return nil, err
		}
		var page bytes.Buffer
		if err := timeline.Replay(&page, data); err != nil {
			return nil, err
		}
		recorded[i].Page = page.String()
	}
	text, err := json.Marshal(recorded)
	if err != nil {
		return nil, err
	}
	style, err := files.ReadFile("page/page.css")
	if err != nil {
		return nil, err
	}
	code, err := files.ReadFile("page/page.js")
	if err != nil {
		return nil, err
	}
	page, err := template.ParseFS(files, "page/index.html")
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = page.Execute(&out, map[string]any{ // trusted: embedded files and base64
		"Style": template.CSS(style), "Code": template.JS(code), "Exec": template.JS(glue),
		"Wasm": template.HTML(gzipBase64(program)), "Bugs": template.HTML(gzipBase64(text)),
	})
	return out.Bytes(), err
}

// gzipBase64 compresses b and encodes it in base64.
func gzipBase64(b []byte) string {
	var small bytes.Buffer
	z := gzip.NewWriter(&small)
	_, _ = z.Write(b) // writing to a bytes.Buffer cannot fail
	_ = z.Close()
	return base64.StdEncoding.EncodeToString(small.Bytes())
}
