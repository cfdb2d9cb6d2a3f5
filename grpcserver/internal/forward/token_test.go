package forward

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// Whatever pieces it comes in, nothing of a token's secret goes on.
func TestTokenless(t *testing.T) {
	for _, sign := range tokenSigns {
		said := strings.Repeat("x", 20) + string(sign) + "secret"
		for name, r := range map[string]io.Reader{
			"at once": strings.NewReader(said), "in bytes": iotest.OneByteReader(strings.NewReader(said)), "in halves": iotest.HalfReader(strings.NewReader(said)),
		} {
			got, err := io.ReadAll(&tokenless{Reader: r})
			if err != errTokenStays || strings.Contains(string(got), string(sign)) {
				t.Errorf("%q %s: %q went on, then %v", said, name, got, err)
			}
		}
	}
	plain := slices.Repeat([]byte("authorization: Basic dlm_"), 1000)
	if got, err := io.ReadAll(&tokenless{Reader: iotest.HalfReader(strings.NewReader(string(plain)))}); err != nil || string(got) != string(plain) {
		t.Errorf("of %d bytes without a token %d went on, then %v", len(plain), len(got), err)
	}
}
