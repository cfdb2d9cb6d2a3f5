package output

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/internal/redact"
)

// Format is the -o flag.
type Format string

func (f *Format) String() string { return string(*f) }
func (f *Format) Type() string   { return "table|json" }

func (f *Format) Set(s string) error {
	if s != "table" && s != "json" {
		return errors.New("must be table or json")
	}
	*f = Format(s)
	return nil
}

func (f *Format) Add(cmd *cobra.Command) {
	*f = "table"
	cmd.Flags().VarP(f, "output", "o", "output format")
	_ = cmd.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp))
}

// Print writes v as JSON, or else calls table and aligns the tab-separated cells that it writes.
func (f Format) Print(v any, table func(w io.Writer)) error {
	if f == "json" {
		return WriteJSON(os.Stdout, v, "  ")
	}
	var text strings.Builder
	table(&text)
	// A result repeats its arguments, of which one may be a misplaced access token.
	return WriteTable(os.Stdout, func(w io.Writer) { _, _ = io.WriteString(w, redact.WholeTokens(text.String())) })
}

func WriteJSON(w io.Writer, v any, indent string) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	return enc.Encode(v)
}

func WriteTable(out io.Writer, table func(w io.Writer)) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	table(w)
	return w.Flush()
}

// Line writes one line of a table.
func Line(w io.Writer, cells ...any) {
	texts := make([]string, len(cells))
	for i, c := range cells {
		texts[i] = fmt.Sprint(c)
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

// Pairs writes a table of names and values.
func Pairs(w io.Writer, cells ...any) {
	for i := 0; i < len(cells); i += 2 {
		Line(w, cells[i], cells[i+1])
	}
}

func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %s", n, plural(what))
}

// BytesView encodes bytes for JSON: as text if they are UTF-8, or else in base64.
func BytesView(b []byte) (text, encoded string) {
	if utf8.Valid(b) {
		return string(b), ""
	}
	return "", base64.StdEncoding.EncodeToString(b)
}

// Between returns the cluster time from a to b, or 0 if b is earlier.
func Between(a, b uint64) time.Duration {
	if b < a || a == 0 && b == 0 {
		return 0
	}
	return time.Duration(b - a)
}

// Secs converts a duration for JSON: to seconds, with millisecond precision.
func Secs(d time.Duration) float64 { return d.Truncate(time.Millisecond).Seconds() }

func ModeName(m dlmv1.Mode) string {
	return strings.ToLower(strings.TrimPrefix(m.String(), "MODE_"))
}

func plural(what string) string {
	if strings.HasSuffix(what, "s") {
		return what + "es"
	}
	return what + "s"
}
