package wrap

import (
	"strings"
	"testing"
)

func TestFill(t *testing.T) {
	for text, want := range map[string]string{
		"":                  "> ",
		"one four":          "> one four",
		"one seven":         "> one\n seven",
		"größe µs":          "> größe µs",
		"unsplittable word": "> unsplittable\n word",
	} {
		if got := Fill("> ", 1, 10, strings.Fields(text)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestListSplitsOnlyItemsThatFitNoLine(t *testing.T) {
	got := List("", 0, 10, []string{"a b", "c d e f", "g h i j k l"})
	if want := "a b,\nc d e f, g\nh i j k l"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
