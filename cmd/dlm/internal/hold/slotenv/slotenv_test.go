package slotenv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"dlm/client"
)

func TestOneDirtySlotMakesTheHoldDirty(t *testing.T) {
	env := Replace(nil, []client.Slot{{Name: "a"}, {Name: "b", Dirty: true}})
	for _, want := range []string{"DLM_SLOT_DIRTY=1", "DLM_SLOT_0_DIRTY=0", "DLM_SLOT_1_DIRTY=1"} {
		if !slices.Contains(env, want) {
			t.Errorf("%q lacks %s", env, want)
		}
	}
}

func TestNamesAreSafeInAShell(t *testing.T) {
	t.Setenv(envRecord, "1,A;B,OS")
	if got := Inherited(); !slices.Equal(got, []string{"DLM_SLOT_OS", "DLM_SLOT_0_OS", envRecord}) {
		t.Errorf("got %q", got)
	}
	if got := fmt.Sprint(Of([]client.Slot{{Attributes: map[string]string{"a;b": ""}}})); strings.Contains(got, ";") {
		t.Errorf("got %s", got)
	}
}
