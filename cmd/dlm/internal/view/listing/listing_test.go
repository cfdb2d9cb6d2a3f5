package listing

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"testing"

	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
)

// A streamed list looks like one that is printed at once, and its columns never shrink.
func TestListingLooksLikeATable(t *testing.T) {
	rows := func(w io.Writer) {
		output.Line(w, "LOCK", "WHO")
		output.Line(w, "a", "größe")
		output.Line(w, "a long name", "")
	}
	var want, got bytes.Buffer
	if err := output.WriteTable(&want, rows); err != nil {
		t.Fatal(err)
	}
	c := &columns{to: bufio.NewWriter(&got)}
	rows(c)
	if err := c.flush(); err != nil || got.String() != want.String() {
		t.Fatalf("%v, got\n%swant\n%s", err, &got, &want)
	}
	got.Reset()
	output.Line(c, "b", "x")
	if err := c.flush(); err != nil || got.String() != "b            x\n" {
		t.Fatalf("%v, got %q", err, got.String())
	}

	for n := range 4 {
		var want, got bytes.Buffer
		items := []lockview.Lock{}
		w := bufio.NewWriter(&got)
		for i := range n {
			v := lockview.Lock{Lock: fmt.Sprint("<", i, ">"), Holders: []lockview.Party{{Session: 7}}, Waiters: []lockview.Party{}}
			items = append(items, v)
			if err := jsonItem(w, i, v); err != nil {
				t.Fatal(err)
			}
		}
		if err := jsonEnd(w, n); err != nil {
			t.Fatal(err)
		}
		_ = w.Flush()
		if err := output.WriteJSON(&want, items, "  "); err != nil || got.String() != want.String() {
			t.Fatalf("%v, got\n%swant\n%s", err, &got, &want)
		}
	}
}
