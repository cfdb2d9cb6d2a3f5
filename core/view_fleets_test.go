package core

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/fleetvalue"
)

// handFleet plays the workers of the fleet "f". Their TTL is 30 s.
type handFleet struct {
	*table
	n       uint64 // 0 for a pool
	opened  uint64
	workers []*handWorker
}

type handWorker struct {
	session, membership uint64
	tokens              []uint64
	health              fleetvalue.Health
	old, dead, deaf     bool // of release 0.12; it sends nothing; it only renews
}

func newHandFleet(t *testing.T, n uint64) *handFleet { return &handFleet{table: newTable(t), n: n} }

func (f *handFleet) session(label string) uint64 {
	f.opened++
	op := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", f.opened), Label: label, TtlNanos: uint64(30 * time.Second)}
	a := f.one(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})
	f.inst[a.Session] = a.Instance
	return a.Session
}

func (f *handFleet) permit(session uint64, lock, value string) (token uint64) {
	op := &dlmv1.Acquire{Lock: lock, Mode: dlmv1.Mode_MODE_SHARED, Several: true, Permits: f.n, Value: []byte(value)}
	op.Pool = f.n == 0 && strings.HasSuffix(lock, "/partitions")
	if op.Pool || f.n > 0 {
		op.Weight = 1
	}
	a := f.do(session, op)
	if a != nil {
		f.want(a, ok)
	}
	return a.GetToken()
}

func (f *handFleet) joinWith(label, value string, partitions int) *handWorker {
	w := &handWorker{session: f.session(label), old: value == ""}
	w.membership = f.permit(w.session, "f/members", value)
	for range partitions {
		w.tokens = append(w.tokens, f.permit(w.session, "f/partitions", ""))
	}
	f.workers = append(f.workers, w)
	return w
}

func (f *handFleet) join(label string, partitions int) *handWorker {
	return f.joinWith(label, "seen=0", partitions)
}

func (f *handFleet) set(w *handWorker, lock string, token uint64, value []byte) {
	f.want(f.do(w.session, &dlmv1.SetValue{Lock: lock, Token: token, Value: value}), ok)
}

// pass lets the living workers renew and answer once a second.
func (f *handFleet) pass(seconds int) {
	newest := uint64(0)
	for _, w := range f.workers {
		newest = max(newest, w.membership)
	}
	for range seconds {
		f.entry(uint64(time.Second))
		for _, w := range f.workers {
			switch {
			case w.dead:
			case w.old || w.deaf || w.membership == 0:
				f.do(w.session, &dlmv1.KeepAlive{})
			default:
				f.set(w, "f/members", w.membership, fleetvalue.Member{Seen: newest, Health: w.health}.Bytes())
			}
		}
	}
}

func (f *handFleet) leave(w *handWorker) {
	f.want(f.do(w.session, &dlmv1.Release{Lock: "f/members", Token: w.membership}), ok)
	w.membership = 0
}

func (f *handFleet) stop(w *handWorker) {
	f.want(f.do(w.session, &dlmv1.Close{}), ok)
	w.dead = true
}

func browseAs(c *Core, who string, op *dlmv1.Browse) *dlmv1.BrowseAnswer {
	return c.DeniedRead(who, browseRead(op)).GetBrowse()
}

func fleetView(name string) *dlmv1.Browse {
	return &dlmv1.Browse{View: &dlmv1.Browse_Fleet{Fleet: name}}
}

func (f *handFleet) overview() *dlmv1.BrowseAnswer {
	return browseAs(f.c, "", &dlmv1.Browse{View: &dlmv1.Browse_Overview{}})
}

func describeFleet(fleet *dlmv1.Fleet) string {
	parts := []string{fmt.Sprintf("%d of %d unhealthy", fleet.Unhealthy, fleet.Partitions)}
	for _, loop := range fleet.CrashLoops {
		parts = append(parts, fmt.Sprintf("%s died %d times", loop.Label, loop.Deaths))
	}
	for _, w := range fleet.Workers {
		text := w.Label + " " + w.State.Word()
		if w.Copies > 0 {
			text += fmt.Sprint(" x", w.Copies)
		}
		for _, p := range w.Partitions {
			text += " " + cmp.Or(p.Name, fmt.Sprint(p.Number)) + strings.TrimSuffix(":"+p.State.Word(), ":healthy")
			if p.Draining {
				text += ":draining"
			}
		}
		parts = append(parts, text)
	}
	for i, ranges := range [][]*dlmv1.SlotRange{fleet.UnownedSlots, fleet.PausedSlots} {
		for _, r := range ranges {
			slots := cmp.Or(r.GetNamed().GetName(), fmt.Sprint(r.First, "-", r.First+r.Count-1))
			parts = append(parts, []string{"unowned ", "paused "}[i]+slots)
		}
	}
	return strings.Join(parts, "; ")
}

// shows also checks that a restored table, the metrics and the overview agree. "" means no fleet.
func (f *handFleet) shows(want string) {
	f.t.Helper()
	restored, err := Restore(f.c.Snapshot())
	if err != nil {
		f.t.Fatal(err)
	}
	detail := browseAs(f.c, "", fleetView("f"))
	if again := browseAs(restored, "", fleetView("f")); !proto.Equal(detail, again) {
		f.t.Errorf("after a restore, %v became %v", detail, again)
	}
	measured, _ := f.c.Fleets(10)
	listed := f.overview().Fleets
	if len(measured) != len(detail.Fleets) || len(listed) != len(detail.Fleets) {
		f.t.Fatalf("the metrics have %v, the overview %v, and the detail %v", measured, listed, detail.Fleets)
	}
	got := ""
	for _, fleet := range detail.Fleets {
		got = describeFleet(fleet)
		if measured[0].Unhealthy != fleet.Unhealthy || listed[0].Sick != fleet.Sick || fleet.Unhealthy > 0 && !fleet.Sick {
			f.t.Errorf("the metrics have %v, the overview %v, and the detail %v", measured, listed, fleet)
		}
	}
	if got != want {
		f.t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestFleetShowsEachState(t *testing.T) {
	f := newHandFleet(t, 8)
	a, b, c, d := f.join("a", 3), f.join("b", 1), f.join("c", 1), f.join("d", 1)
	f.join("e", 0)
	f.shows("2 of 8 unhealthy; a working 0 1 2; b working 3; c working 4; d working 5; e standing_by; unowned 6-7")

	f.set(a, "f/partitions", a.tokens[0], []byte("hung"))
	f.set(a, "f/partitions", a.tokens[1], []byte("failing"))
	f.want(f.do(f.session("operator"), &dlmv1.Revoke{Lock: "f/partitions", Token: a.tokens[2]}), ok)
	b.health, c.health = fleetvalue.UnwellHung, fleetvalue.WorkFailing
	f.leave(d)
	f.pass(1)
	f.shows("7 of 8 unhealthy; a working 0:hung 1:failing 2:revoked; b unwell_hung 3:worker_unwell; " +
		"c failing 4:worker_failing; e standing_by; d leaving 5; unowned 6-7")
}

func TestFleetWorkerThatDoesNotAnswerIsSilent(t *testing.T) {
	f := newHandFleet(t, 4)
	a := f.join("a", 2)
	f.joinWith("old", "", 2)
	f.pass(20)
	a.deaf = true
	b := f.join("b", 0)
	f.shows("0 of 4 unhealthy; a working 0 1; old working 2 3; b standing_by")
	f.pass(9)
	f.shows("0 of 4 unhealthy; a working 0 1; old working 2 3; b standing_by")
	f.pass(2)
	f.shows("2 of 4 unhealthy; a silent 0:worker_silent 1:worker_silent; old working 2 3; b standing_by")
	f.stop(b)
	f.shows("0 of 4 unhealthy; a working 0 1; old working 2 3")
}

func TestFleetWorkerThatDoesNotRenewIsSilent(t *testing.T) {
	f := newHandFleet(t, 2)
	f.joinWith("a", "", 1)
	f.joinWith("b", "", 1).dead = true
	f.pass(14)
	f.shows("0 of 2 unhealthy; a working 0; b working 1")
	f.pass(2)
	f.shows("1 of 2 unhealthy; b silent 1:worker_silent; a working 0")
}

func TestFleetNamesACrashLoop(t *testing.T) {
	f := newHandFleet(t, 16)
	f.join("app good pid 1", 16)
	for pid := range 12 {
		f.join(fmt.Sprint("app bad pid ", pid), 0).dead = true
		f.pass(4)
	}
	const good = "app good pid 1 working 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15"
	f.shows("0 of 16 unhealthy; app bad died 10 times; app bad silent x5; " + good + "; app bad standing_by x2")
	f.pass(30)
	f.shows("0 of 16 unhealthy; app bad died 12 times; " + good)
	died := f.overview().Fleets[0].CrashLoops[0].LastDied
	if age := time.Duration(f.c.now - died); age < 30*time.Second || age > 35*time.Second {
		t.Errorf("the last copy died 34 s ago, not %v", age)
	}
	cured := f.join("app bad pid 99", 0)
	if got := f.overview().Fleets[0].CrashLoops[0].LastDied; got != died {
		t.Errorf("a start has moved the last death from %d to %d", died, got)
	}
	f.stop(cured)
	f.pass(600)
	f.shows("0 of 16 unhealthy; " + good)
}

func TestFleetOfADeadHostHasNoCrashLoop(t *testing.T) {
	f := newHandFleet(t, 4)
	f.join("other", 1)
	for pid := range 3 {
		f.join(fmt.Sprint("app host pid ", pid), 1)
	}
	f.pass(5)
	for _, w := range f.workers[1:] {
		w.dead = true
	}
	f.pass(20)
	f.shows("3 of 4 unhealthy; app host silent x3 1:worker_silent 2:worker_silent 3:worker_silent; other working 0")
	f.pass(20)
	f.shows("3 of 4 unhealthy; other working 0; unowned 1-3")
}

func TestFleetOfAPool(t *testing.T) {
	f := newHandFleet(t, 0)
	change := func(op *dlmv1.ChangePool) {
		op.Pool = "f/partitions"
		f.want(f.do(f.session("operator"), op), ok)
	}
	change(inventoryOf("x", "y", "z"))
	f.shows("3 of 3 unhealthy; unowned x; unowned y; unowned z")
	change(disableNames("z"))
	a := f.join("a", 2)
	change(disableNames("y"))
	f.shows("0 of 1 unhealthy; a working x y:draining; paused z")
	if b := f.overview(); b.FullPools+b.DisabledSlots+b.SickFleets != 0 || b.Pools != 1 {
		t.Errorf("a full pool with paused tenants raises an alarm: %v", b)
	}
	f.set(a, "f/partitions", a.tokens[1], []byte("hung"))
	f.shows("0 of 1 unhealthy; a working x y:hung:draining; paused z")
	if fleet := f.overview().Fleets[0]; !fleet.Sick || fleet.HungDraining != 1 {
		t.Errorf("a drain that cannot end raises no alarm: %v", fleet)
	}
	f.pass(2)
	f.stop(a)
	f.shows("1 of 1 unhealthy; unowned x; paused y; paused z")
}

func TestFleetWithStandbysIsNotContended(t *testing.T) {
	f := newHandFleet(t, 1)
	f.join("a", 1)
	f.join("b", 0)
	f.shows("0 of 1 unhealthy; a working 0; b standing_by")
	if b := f.overview(); b.ContendedLocks+b.Waiters+b.SickFleets != 0 {
		t.Errorf("a standby raises an alarm: %v", b)
	}
}

func TestFleetStops(t *testing.T) {
	f := newHandFleet(t, 2)
	a := f.join("a", 2)
	f.pass(2)
	f.leave(a)
	f.shows("0 of 2 unhealthy; a leaving 0 1")
	if stopped := f.overview().StoppedFleets; len(stopped) != 0 {
		t.Errorf("stopped too early: %v", stopped)
	}
	f.stop(a)
	f.shows("")
	if stopped := f.overview().StoppedFleets; len(stopped) != 1 || stopped[0].Name != "f" {
		t.Errorf("stopped: %v", stopped)
	}
}

func TestUnrelatedLocksAreNoFleet(t *testing.T) {
	for name, use := range map[string]func(f *handFleet, s uint64){
		"exclusive":       func(f *handFleet, s uint64) { f.do(s, &dlmv1.Acquire{Lock: "f/members"}) },
		"only members":    func(f *handFleet, s uint64) { f.permit(s, "f/members", "") },
		"only partitions": func(f *handFleet, s uint64) { f.permit(s, "f/partitions", "") },
		"different values": func(f *handFleet, s uint64) {
			f.permit(s, "f/members", "alice")
			f.permit(f.session("b"), "f/partitions", "")
		},
		"different sizes": func(f *handFleet, s uint64) {
			f.permit(s, "f/members", "")
			f.n++
			f.permit(f.session("b"), "f/partitions", "")
		},
		"a pool of jobs": func(f *handFleet, s uint64) {
			f.n = 0
			f.want(f.do(s, setSize("f/partitions", 4)), ok)
			f.permit(s, "f/partitions", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newHandFleet(t, 4)
			s := f.session("a")
			use(f, s)
			f.pass(2)
			f.shows("")
			f.want(f.do(s, &dlmv1.Close{}), ok)
			f.shows("")
			if stopped := f.overview().StoppedFleets; len(stopped) != 0 {
				t.Errorf("stopped: %v", stopped)
			}
		})
	}
}

func TestFleetsNeedPermissionAndNoScan(t *testing.T) {
	w := newBrowseWorld(t, 10) // it has thousands of other locks
	s := w.open()
	for _, name := range []string{"x/members", "x-y/members", "z/members"} {
		w.acquire(s, &dlmv1.Acquire{Lock: name, Mode: dlmv1.Mode_MODE_SHARED, Permits: 2, Weight: 1, Value: []byte("seen=0")})
	}
	rights := &dlmv1.Rights{Version: w.c.permissions.version, Text: "root operate\nroot acquire *\nteam read x/* x-y/* z/members\n"}
	if a := w.apply(s, &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: rights}}})[0]; a.Reason != ok {
		t.Fatal(a)
	}
	for _, c := range []struct {
		page *dlmv1.ListLocks
		want string
	}{
		{&dlmv1.ListLocks{}, "x x-y "},
		{&dlmv1.ListLocks{Limit: 1}, "x "},
		{&dlmv1.ListLocks{After: "x"}, "x-y "},
		{&dlmv1.ListLocks{Prefix: "x/"}, "x "},
		{&dlmv1.ListLocks{Prefix: "x/members"}, ""},
	} {
		got := ""
		for _, f := range browseAs(w.c, "team", &dlmv1.Browse{View: &dlmv1.Browse_Fleets{Fleets: c.page}}).Fleets {
			got += f.Name + " "
		}
		if got != c.want {
			t.Errorf("%v: got %q, want %q", c.page, got, c.want)
		}
	}
	if got := browseAs(w.c, "team", fleetView("z")).Fleets; len(got) != 0 {
		t.Errorf("one readable lock reveals %v", got)
	}
	before := w.c.Scanned()
	fleets, omitted := w.c.Fleets(2)
	if scanned := w.c.Scanned() - before; len(fleets) != 2 || omitted != 1 || scanned > 100 {
		t.Errorf("%d fleets, %d omitted, %d records scanned", len(fleets), omitted, scanned)
	}
}
