package grpcserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

const (
	phonesLock = "/v1/locks/phones"
	phonesPool = "/v1/pools/phones"
	pixelJSON  = `"name":"pixel","attributes":{"os":"android","serial":"0123=\""}`
	phonesJSON = `"inventory":[{` + pixelJSON + `},{"name":"iphone","number":2}]`
	dirtyPixel = `"named_slots":[{"number":0,` + pixelJSON + `,"dirty":true}]`
)

func inPhoneLab(t *testing.T, f func(t *testing.T, s *running, u httpUser)) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		added := `"changes":[{"number":0,"after":{` + pixelJSON
		u.post(phonesPool+"/apply", "{"+phonesJSON+"}").wantParts(t, 200, added)
		f(t, s, u)
	})
}

func TestHTTPNamedSlotsAreDescribedEverywhere(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		u.must("/v1/sessions", fields{}).wantParts(t, 200, `"named_slots"`)
		android := fields{"selector": "os=android"}
		held := u.must(phonesLock+"/acquire", android)
		held.wantParts(t, 200, `"slots":[0]`, dirtyPixel)
		u.post(phonesLock+"/acquire", held.with(android)).wantParts(t, 409, dirtyPixel)

		b := u.batcher("batch")
		b.expect(op(1, "acquire", "lock", "phones", "selector", "name!=iphone"), 202, "")
		u.get(phonesLock).wantParts(t, 200, dirtyPixel, `"selector":"name!=iphone"`, `"named":true`)
		u.get("/v1/locks?find=pixel").wantParts(t, 200, `"found":true`)
		b.expect(op(2, "acquire", "lock", "phones", "selector", "name=iphone"), 200, "")
		u.must(phonesLock+"/release", held.with(fields{"token": held.Token, "exit_status": 0}))
		u.post("/v1/batch/poll", b.pollOf(0)).wantParts(t, 200, dirtyPixel)
		u.get("/v1/history").wantParts(t, 200, `"name":"pixel","attributes":{}`)
		b.expect(op(3, "close"), 200, "")

		both := fields{"mode": "shared", "permits": 1, "also": []string{"phones"}}
		u.post("/v1/locks/other/acquire", both).wantParts(t, 200, dirtyPixel)
		u.get("/v1/pools?find=PIX").wantParts(t, 200, pixelJSON, `"vacant":[1]`)
	})
}

func TestHTTPNamedSlotsAreMarkedByEveryEnding(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		for i, way := range slices.Repeat([]string{"release", "close", "batch release", "batch close"}, 2) {
			b, broken := u.batcher(fmt.Sprint(way, i)), i >= 4
			token := b.expect(op(1, "acquire", "lock", "phones", "selector", "name=pixel"), 200, "").Token
			ending := fields{"token": token, "clean": true}
			want := []string{`"dirty":false`}
			if broken { // it is not clean then
				ending["disable"], ending["why"] = true, way
				want = []string{pixelJSON + `,"dirty":true`, `"why":"` + way + `"`}
			}
			switch way {
			case "release":
				ending["session"] = b.handle
				u.must(phonesLock+"/release", ending)
			case "close":
				u.must("/v1/sessions/close", fields{"session": b.handle, "holds": []fields{ending}})
			case "batch release":
				ending["op"], ending["sequence"], ending["lock"] = "release", 2, "phones"
				b.expect(ending, 200, "")
			case "batch close":
				all := fields{"client": b.client, "requests": []fields{op(2, "close", "session", b.handle, "clean", true)}}
				u.post("/v1/batch", all).wantParts(t, 400, "in holds")
				b.expect(op(2, "close", "holds", []fields{ending}), 200, "")
			}
			u.get(phonesPool).wantParts(t, 200, want...)
			u.must(phonesPool+"/enable", fields{"names": []string{"pixel"}})
		}
	})
}

func TestHTTPNamedAcquireWithAnotherSelectorIsNoRepeat(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		u.must(phonesPool+"/disable", fields{"slot": 0})
		s := u.must("/v1/sessions", fields{})
		first := make(chan said)
		go func() { first <- u.post(phonesLock+"/acquire", s.with(fields{"selector": "name=pixel", "wait": 5})) }()
		synctest.Wait()
		u.post(phonesLock+"/acquire", s.with(fields{"selector": "name=iphone", "wait": 5})).wantParts(t, 200, "iphone")
		(<-first).wantParts(t, 409, "cancelled")
	})
}

func TestHTTPNamedPoolIsEdited(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, s *running, u httpUser) {
		u.must(phonesPool+"/disable", fields{"slots": []int{2}, "names": []string{"pixel"}})
		if m := gathered(t, s.Server); m["dlm_pool_slots{phones}"] != 2 || m["dlm_pool_disabled_slots{phones}"] != 2 {
			t.Errorf("got %v slots and %v disabled ones, want 2 of each",
				m["dlm_pool_slots{phones}"], m["dlm_pool_disabled_slots{phones}"])
		}
		edit := fields{"inventory": []fields{{"name": "pixel"}}, "prune": true}
		for _, edit["dry_run"] = range []bool{true, false} {
			u.post(phonesPool+"/apply", edit).wantParts(t, 200,
				`"before":{`+pixelJSON+`},"after":{"name":"pixel"`, `{"number":2,"before":{"name":"iphone","attributes":{}}}`)
		}
		u.post(phonesPool+"/apply", edit).wantParts(t, 200, `"changes":[]`)

		u.must("/v1/locks/plain/acquire", fields{"mode": "shared", "permits": 1})
		u.post("/v1/pools/plain/apply", edit).wantParts(t, 409, "in_use")
		edit["name_held"] = true
		u.must("/v1/pools/plain/apply", edit)
	})
}

func TestHTTPNamedMistakesChangeNothing(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		before := u.get(phonesPool).body
		for attributes, want := range map[string]string{
			`{"os":1.10}`:         "must be a string",
			`{"os":null}`:         "must be a string",
			`"os=ios"`:            "must be a JSON object",
			`{"os":"a,b=c"}`:      "has a comma",
			`{"os=a":"b"}`:        "only a-z",
			`{"os":"a","os":"b"}`: "twice",
		} {
			body := `{"prune":true,"inventory":[{"name":"a"},{"name":"b","attributes":` + attributes + `}]}`
			u.post(phonesPool+"/apply", body).wantParts(t, 400, "entry 2", want)
		}
		for _, c := range []struct{ path, body, want string }{
			{phonesPool + "/apply", `{"prune":true}`, "no slots"},
			{phonesPool + "/apply", `{"inventory":[{"name":"pixel"}]}`, "prune"},
			{phonesPool + "/apply", `{"inventory":[{"name":"pixel","os":"ios"}]}`, "name, attributes, number"},
			{phonesPool + "/disable", `{"slots":[]}`, "slot is required"},
			{phonesPool + "/disable", `{"slots":[null]}`, "null"},
			{phonesPool + "/disable", `{"slot":0,"names":["iphone"]}`, "cannot be combined"},
			{phonesLock + "/acquire", `{"selector":""}`, "selector is empty"},
			{phonesLock + "/acquire", `{"selector":"os"}`, "KEY=VALUE"},
			{phonesLock + "/acquire", `{"selector":"os=android","mode":"exclusive"}`, "whole pool"},
		} {
			u.post(c.path, c.body).wantParts(t, 400, c.want)
		}
		u.post(phonesPool+"/disable", `{"names":["pixel","nokia"]}`).wantParts(t, 404, "nokia")
		u.get(phonesPool).wantParts(t, 200, before)
	})
}

func TestHTTPNamedGrantsOfTheLargestPoolAreBounded(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		var slots []fields
		for i := range 1000 {
			slots = append(slots, fields{"name": fmt.Sprint("p", i), "attributes": fields{"a": strings.Repeat("x", 256)}})
		}
		u.must(phonesPool+"/apply", fields{"inventory": slots})
		owner, b := u.must(phonesLock+"/acquire", fields{}), u.batcher("b")
		most := op(1, "acquire", "lock", "phones", "selector", "a!=", "weight", 999)
		b.send(nil, most, op(2, "acquire", "lock", "phones", "selector", "a!="))
		u.releaseHold("phones", owner)
		synctest.Wait()
		for after := range uint64(2) {
			if n := len(b.poll(after).Results); n != 1 {
				t.Errorf("poll %d has %d results, want 1", after, n)
			}
		}
		got := b.send(nil, most, most, most, most, most, op(3, "renew"))
		if len(got[0].Slots) != 999 || got[4].Status != 503 || got[5].Status != 200 {
			t.Errorf("got %d slots, and at the end the statuses %d and %d", len(got[0].Slots), got[4].Status, got[5].Status)
		}
	})
}

func TestHTTPShortageIsListedAndMeasured(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, s *running, u httpUser) {
		wantGauge := func(want float64) {
			t.Helper()
			if got := gathered(t, s.Server)["dlm_pool_blocked{phones}"]; got != want {
				t.Errorf("dlm_pool_blocked is %v, want %v", got, want)
			}
		}
		u.must(phonesPool+"/disable", fields{"names": []string{"pixel"}})
		wantGauge(0)
		u.batcher("batch").expect(op(1, "acquire", "lock", "phones", "selector", "os=android"), 202, "")
		wantGauge(1)
		const shortage = `{"selector":"os=android","needed":1,"in_service":0,"waiters":1,"disabled":[0],"disabled_names":["pixel"]}`
		const blocked = `"blocked":true,"shortages":[` + shortage + `],"short_waiters":1`
		u.get(phonesPool).wantParts(t, 200, blocked)
		u.get("/v1/overview").wantParts(t, 200, `"blocked_pools":1`, blocked)
		u.get(phonesLock).wantParts(t, 200, blocked, `"missing_slots":1,"shortage":`+shortage)
		u.must(phonesPool+"/enable", fields{"names": []string{"pixel"}})
		wantGauge(0)
	})
}

func TestHTTPSelectorCompares(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		u.must("/v1/sessions", fields{}).wantParts(t, 200, `"comparisons"`)
		u.must(phonesPool+"/apply", fields{"prune": true, "inventory": []fields{
			{"name": "old", "attributes": fields{"version": "17.5"}}, {"name": "new", "attributes": fields{"version": "17.10"}},
		}})
		u.must(phonesLock+"/acquire", fields{"selector": "version>=17.6"}).wantParts(t, 200, `"name":"new"`)
		u.post(phonesLock+"/acquire", fields{"selector": "version<=17.5"}).wantParts(t, 400, "the only comparisons")
	})
}
