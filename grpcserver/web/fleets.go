package web

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// stoppedMemory is how long a stopped fleet needs attention, as in the alert LockFleetHasNoWorkers.
const stoppedMemory = time.Hour

type fleetInfo struct {
	Fleet        string        `json:"fleet" doc:"Fleet name. Its locks are NAME/members and NAME/partitions."`
	Pool         bool          `json:"pool,omitempty" doc:"True if its partitions are the slots of a pool."`
	Sick         bool          `json:"sick,omitempty" doc:"True if a partition has no healthy owner, a worker is failing, unwell or silent, or a draining slot is hung."`
	Partitions   uint64        `json:"partitions" doc:"Number of partitions. In a pool, the slots in service."`
	Unowned      uint64        `json:"unowned" doc:"Partitions that nobody holds."`
	Unhealthy    uint64        `json:"unhealthy" doc:"Partitions without a healthy owner, including the unowned ones."`
	Paused       uint64        `json:"paused" doc:"Disabled slots."`
	HungDraining uint64        `json:"hung_draining" doc:"Slots out of service whose work is hung, so that their drain does not end."`
	States       []workerCount `json:"states" doc:"Number of workers in each state that has any."`
	CrashLoops   []crashLoop   `json:"crash_loops" doc:"Up to three labels whose workers have kept dying in the last 10 minutes."`
}

type workerCount struct {
	State   string `json:"state" doc:"One of working, standing_by, leaving, failing, unwell_failing, unwell_hung and silent."`
	Workers uint64 `json:"workers" doc:"Number of workers."`
}

type crashLoop struct {
	Label   string  `json:"label" doc:"Session label, without the process ID."`
	Deaths  uint64  `json:"deaths" doc:"Workers that have expired or are silent."`
	AgeSecs float64 `json:"age_seconds" doc:"Approximate time since the last of them died."`
}

type stoppedFleet struct {
	Fleet   string  `json:"fleet" doc:"Fleet name."`
	AgeSecs float64 `json:"age_seconds" doc:"Time since its last membership ended."`
}

type fleetOut struct {
	fleetInfo
	Workers      []fleetWorker `json:"workers" doc:"Those that are sick or have an unhealthy partition come first, and then the oldest."`
	UnownedSlots []slotSpan    `json:"unowned_slots" doc:"Partitions that nobody holds."`
	PausedSlots  []slotSpan    `json:"paused_slots" doc:"Disabled slots that nobody holds."`
	Truncated    bool          `json:"truncated,omitempty" doc:"True if the lists are incomplete. The counts are complete."`
}

type fleetWorker struct {
	Session    uint64           `json:"session" doc:"Session ID."`
	Label      string           `json:"label,omitempty" doc:"Session label."`
	Client     string           `json:"client,omitempty" doc:"Authenticated principal that owns the session."`
	State      string           `json:"state" doc:"As in the fleet's states."`
	AgeSecs    float64          `json:"age_seconds" doc:"Time since it joined or began to wait. For a leaving worker, since its oldest grant."`
	Copies     uint64           `json:"copies,omitempty" doc:"The entry stands for this many workers, whose labels differ only in the process ID and who may be dead."`
	Partitions []fleetPartition `json:"partitions" doc:"Its partitions, in ascending order."`
}

type fleetPartition struct {
	Number   uint64  `json:"number" doc:"Slot number."`
	Name     string  `json:"name,omitempty" doc:"Slot name, in a named pool."`
	Token    uint64  `json:"token" doc:"Fencing token of the hold on NAME/partitions."`
	State    string  `json:"state" doc:"One of healthy, revoked, hung, failing, worker_failing, worker_unwell and worker_silent."`
	AgeSecs  float64 `json:"age_seconds" doc:"Time since the grant."`
	Draining bool    `json:"draining,omitempty" doc:"True if the slot is out of service, so that no count includes it."`
}

type slotSpan struct {
	First uint64 `json:"first" doc:"First slot number."`
	Count uint64 `json:"count" doc:"Number of consecutive slots."`
	Name  string `json:"name,omitempty" doc:"Slot name, in a named pool. The count is then 1."`
}

type fleetsIn struct {
	Prefix string `json:"prefix" doc:"List only fleets whose names, with a final slash, have this prefix."`
	After  string `json:"after" doc:"Start after this name."`
	Limit  number `json:"limit" doc:"Maximum number of results. Default 100, at most 1000."`
}

type fleetsOut struct {
	Fleets []fleetInfo `json:"fleets" doc:"Fleets whose two locks the caller may read, in order of name."`
	Next   string      `json:"next,omitempty" doc:"Value of after for the next page. Absent on the last."`
}

func (h *Handler) fleets(c *call, in *fleetsIn) (*fleetsOut, error) {
	page := &dlmv1.ListLocks{Prefix: in.Prefix, After: in.After, Limit: uint64(in.Limit)}
	a, err := h.Calls.Query(c, browse(&dlmv1.Browse{View: &dlmv1.Browse_Fleets{Fleets: page}}))
	if err != nil {
		return nil, err
	}
	out := &fleetsOut{Fleets: fleetsOf(a)}
	if a.GetMore() {
		out.Next = out.Fleets[len(out.Fleets)-1].Fleet
	}
	return out, nil
}

func (h *Handler) fleet(c *call, _ *empty) (*fleetOut, error) {
	a, err := h.Calls.Query(c, browse(&dlmv1.Browse{View: &dlmv1.Browse_Fleet{Fleet: c.name}}))
	if err != nil {
		return nil, err
	}
	if len(a.GetBrowse().GetFleets()) == 0 {
		return nil, told(dlmv1.Reason_REASON_NOT_FOUND, "there is no such fleet, or you may not read its two locks", 0, 0)
	}
	f, stamp := a.GetBrowse().GetFleets()[0], a.GetStamp()
	out := &fleetOut{
		fleetInfo: fleetOf(f, stamp), Workers: []fleetWorker{}, Truncated: f.GetTruncated(),
		UnownedSlots: spansOf(f.GetUnownedSlots()), PausedSlots: spansOf(f.GetPausedSlots()),
	}
	for _, w := range f.GetWorkers() {
		out.Workers = append(out.Workers, workerOf(w, stamp))
	}
	return out, nil
}

func fleetsOf(a *dlmv1.ReadAnswer) []fleetInfo {
	fleets := []fleetInfo{}
	for _, f := range a.GetBrowse().GetFleets() {
		fleets = append(fleets, fleetOf(f, a.GetStamp()))
	}
	return fleets
}

func fleetOf(f *dlmv1.Fleet, stamp uint64) fleetInfo {
	v := fleetInfo{
		Fleet: f.GetName(), Pool: f.GetPool(), Sick: f.GetSick(), Partitions: f.GetPartitions(),
		Unowned: f.GetUnowned(), Unhealthy: f.GetUnhealthy(), Paused: f.GetPaused(), HungDraining: f.GetHungDraining(),
		States: []workerCount{}, CrashLoops: []crashLoop{},
	}
	for _, count := range f.GetWorkerCounts() {
		if count.GetWorkers() > 0 {
			v.States = append(v.States, workerCount{count.GetState().Word(), count.GetWorkers()})
		}
	}
	for _, loop := range f.GetCrashLoops() {
		v.CrashLoops = append(v.CrashLoops, crashLoop{loop.GetLabel(), loop.GetDeaths(), secs(loop.GetLastDied(), stamp)})
	}
	return v
}

func workerOf(w *dlmv1.Fleet_Worker, stamp uint64) fleetWorker {
	v := fleetWorker{
		Session: w.GetSession(), Label: w.GetLabel(), Client: w.GetWho(), State: w.GetState().Word(),
		AgeSecs: secs(w.GetJoined(), stamp), Copies: w.GetCopies(), Partitions: []fleetPartition{},
	}
	for _, p := range w.GetPartitions() {
		v.Partitions = append(v.Partitions, fleetPartition{
			Number: p.GetNumber(), Name: p.GetName(), Token: p.GetToken(), State: p.GetState().Word(),
			AgeSecs: secs(p.GetGranted(), stamp), Draining: p.GetDraining(),
		})
	}
	return v
}

func spansOf(ranges []*dlmv1.SlotRange) []slotSpan {
	spans := []slotSpan{}
	for _, r := range ranges {
		spans = append(spans, slotSpan{r.GetFirst(), r.GetCount(), r.GetNamed().GetName()})
	}
	return spans
}

// stoppedFleetsOf applies the time limit, which the lock table cannot: its time stands still on an idle server.
func stoppedFleetsOf(a *dlmv1.ReadAnswer) []stoppedFleet {
	fleets := []stoppedFleet{}
	for _, f := range a.GetBrowse().GetStoppedFleets() {
		if age := secs(f.GetStopped(), a.GetStamp()); age < stoppedMemory.Seconds() {
			fleets = append(fleets, stoppedFleet{f.GetName(), age})
		}
	}
	return fleets
}
