package conformance

// The scenarios of this file use the selectors' operators >= and < (R18).

import (
	"encoding/json"
	"os"
	"slices"

	"dlm/test/conformance/protocol"
)

// selectorTable plays the cases on which all clients, fakes and servers must agree.
func selectorTable(r *run) {
	var table struct {
		Slots []protocol.Slot
		Valid []struct {
			Selector string
			Matches  []string
		}
		Invalid []string
	}
	text, err := os.ReadFile(root + "/sdk/testdata/selectors.json")
	r.must(harness, err)
	r.must(harness, json.Unmarshal(text, &table))
	r.applySlots(phonePool, table.Slots)
	a := r.join(r.library).actors(1)[0]
	for _, c := range table.Valid {
		asked := phone(c.Selector)
		asked.Weight = uint64(len(c.Matches)) + 1
		a.ask(asked).expect(protocol.Invalid)
		if asked.Weight--; asked.Weight == 0 {
			continue
		}
		h := a.acquire(asked)
		got := h.send("named_slots").ok().NamedSlots
		same := slices.EqualFunc(got, c.Matches, func(slot protocol.Slot, name string) bool { return slot.Name == name })
		r.require(same, result, "%q selects %+v, want %q", c.Selector, got, c.Matches)
		h.release()
		r.untilUnused(phonePool)
	}
	for _, selector := range table.Invalid {
		a.ask(phone(selector)).expect(protocol.Invalid)
	}
}

// withoutComparisons holds the last release's server at the oldest log format that clients accept.
// Its selectors have only = and !=.
func withoutComparisons(r *run) {
	r.ownCluster(clusterSpec{program: r.previousServer, size: 1, flags: []string{"--compatible-with", "0.10"}})
	r.applyPhones("pixel", "galaxy", "iphone")
	together(r, r.librariesWith(hasComparisons), func(l *library) {
		a := r.join(l).actor("client", forever)
		bystander := a.acquire(request{Lock: l.name})
		a.ask(phone("os=ios,version>=13")).expect(protocol.TooOld)
		a.ask(phone("version<13")).expect(protocol.TooOld)
		a.acquire(phone("os=ios,note!=a<b")).requirePhones("iphone").release()
		bystander.finish()
	})
}
