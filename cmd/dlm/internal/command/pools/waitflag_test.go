package pools

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestWaitNeverTakesASlot(t *testing.T) {
	const ambiguous = "could be a slot or a duration"
	for line, want := range map[string]string{
		"gpus 0 1 --wait":         "gpus [0 1] forever",
		"gpus --wait 0":           "gpus [0] forever",
		"--wait gpus 0":           "gpus [0] forever",
		"--wait gpus 0 1":         "gpus [0 1] forever",
		"--wait 7 0 1":            "7 [0 1] forever",
		"gpus --wait forever 0 1": "gpus [0 1] forever",
		"gpus 1 --wait 0":         "gpus [1] 0s",
		"gpus 1 2 --wait 0":       "gpus [1 2] 0s",
		"--wait 0 gpus 1":         "gpus [1] 0s",
		"gpus --wait=0 0 1":       "gpus [0 1] 0s",
		"gpus --wait 5s 0 1":      "gpus [0 1] 5s",
		"gpus --wait 0 1":         ambiguous,
		"gpus 2 --wait 0 1":       ambiguous,
		"gpus --wait 30 1":        ambiguous,
		"gpus 1 --wait 30":        ambiguous,
		"gpus --wait a b":         "forever <nil> [a b]",
		"--wait gpus a b":         "forever <nil> [a b]",
		"gpus a --wait 5s":        "5s <nil> [a]",
		"gpus a --wait 5mm":       "invalid argument",
		"--wait 30 gpus 1":        "with a unit",
	} {
		ch, cmd := &change{}, &cobra.Command{}
		ch.wait.add(cmd)
		if err := cmd.ParseFlags(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		err := ch.selectSlots(cmd, cmd.Flags().Args(), 1)
		limit := forever
		if ch.wait.limited {
			limit = ch.wait.limit.String()
		}
		if got := fmt.Sprintln(ch.pool, ch.slots, limit, err, ch.words); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
