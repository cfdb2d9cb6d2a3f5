package web

import (
	"net/http"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A batch, in this file, is one HTTP request that carries many requests of many sessions, so that a
// library's cost does not grow with its locks. Unlike on the other endpoints, the caller assigns the
// sequence numbers, and counts each lease from when it first sent the request. So every request is
// passed on as it is, and needs no further call. The results of queued acquires go to the client's
// mailbox (mailbox.go), which the client polls.

const (
	maxBatch    = 256 // requests
	maxAwaited  = 4096
	longestPoll = time.Minute
)

type batchIn struct {
	Client   string      `json:"client" required:"true" doc:"A random secret of 16 to 64 bytes, the same in all batches and polls for these sessions."`
	Requests []requestIn `json:"requests" required:"true" doc:"Up to 256 requests. They are logged in this order, except for large appends."`
	Awaited  []awaitedIn `json:"awaited" doc:"Requests outside this batch whose results the caller still needs. The sessions discard all other earlier results."`
}

type requestIn struct {
	Op       string `json:"op" required:"true" doc:"One of acquire, cancel, release, extend, set_value, append, delete, renew and close. Delete needs the feature batch_delete, and set_value needs batch_value."`
	Session  string `json:"session" required:"true" doc:"Session handle. Use the session in batches only."`
	Sequence number `json:"sequence" required:"true" doc:"The caller numbers each session's requests from 1. A repeat has the same number."`
	Lock     string `json:"lock" doc:"Lock name, for acquire, release, extend, set_value, append and delete."`
	Token    number `json:"token" doc:"Token of the hold, for release, extend, set_value, append and delete."`

	Wait      *span  `json:"wait" doc:"For acquire: maximum time to wait; 0 means do not wait. By default, there is no limit."`
	Mode      mode   `json:"mode" doc:"For acquire: exclusive (default) or shared. A session can have several shared holds of a lock."`
	Value     string `json:"value" doc:"For acquire and set_value: value that lookups and watches show."`
	Permits   number `json:"permits" doc:"For acquire: the semaphore's number of permits."`
	Pool      bool   `json:"pool" doc:"For acquire: take slots of a pool, instead of naming permits. It needs the feature pools."`
	Weight    number `json:"weight" doc:"For acquire: number of permits or slots to take. Default 1."`
	HoldLimit span   `json:"hold_limit" doc:"For acquire: time after which the hold expires. An extend restarts it."`
	LockDelay span   `json:"lock_delay" doc:"For acquire: how long no client can acquire the lock after this hold is lost."`
	AtLeast   span   `json:"at_least" doc:"For acquire: if the session expires, the lock is kept until this long after the grant. Pass the same time as keep in the release."`

	Also []string `json:"also" doc:"For acquire: up to 255 additional locks to acquire with the same options. Either all are granted or none is. It needs the feature batch_also."`

	Selector *string `json:"selector" doc:"For acquire: take only the named slots that match. It implies pool and mode shared, and needs the feature named_slots."`

	endingIn
	Holds []closedHoldIn `json:"holds" doc:"For close: how single holds end. List lost holds here instead of setting end, which also covers grants that the caller has not seen, and would record them as losses."`

	Acquire number `json:"acquire" doc:"For cancel: sequence of the acquire. That acquire's own result says whether it was granted first."`
	File    string `json:"file" doc:"For append and delete: file name."`
	Base64  string `json:"base64" doc:"For append: the data, base64-encoded."`
}

type awaitedIn struct {
	Session   string   `json:"session" required:"true" doc:"Session handle."`
	Sequences []number `json:"sequences" required:"true" doc:"Numbers of the requests that have no result yet. Queued acquires need not be listed."`
}

// outcome is the result of one request of a batch.
type outcome struct {
	Status  int64    `json:"status" doc:"200 for success, 202 for a queued acquire, or the HTTP status of the error."`
	Reason  string   `json:"reason,omitempty" doc:"Machine-readable error code."`
	Message string   `json:"message,omitempty" doc:"Human-readable description of the error."`
	Token   uint64   `json:"token,omitempty" doc:"For acquire and extend: the fencing token."`
	Slots   []uint64 `json:"slots,omitempty" doc:"For acquire of a semaphore or a pool: the lowest free slots, one for each permit taken. Absent if the acquire takes more than 1024 permits in all."`
	HeldMS  int64    `json:"held_ms,omitempty" doc:"For renew: the session's granted locks, except those in lost, last this many milliseconds from when the caller first sent this sequence. Hold limits apply separately."`
	LimitMS int64    `json:"limit_ms,omitempty" doc:"For acquire and extend: the hold limit passes no earlier than this many milliseconds after the caller first sent this sequence."`
	Offset  uint64   `json:"offset,omitempty" doc:"For append: offset at which the data begins."`
	Lost    []loss   `json:"lost,omitempty" doc:"For renew: revoked locks. Each stays listed until its token is released."`

	DeadlineMS uint64 `json:"deadline_ms,omitempty" doc:"For acquire and extend: the cluster time at which the hold limit passes, in milliseconds."`
	StampMS    uint64 `json:"stamp_ms,omitempty" doc:"For renew: the cluster time of the renewal, in milliseconds. A hold limit passes no earlier than (deadline_ms - stamp_ms) / (1 + drift_ppm / 1000000) after the caller first sent this sequence."`
	DriftPPM   uint64 `json:"drift_ppm,omitempty" doc:"For renew: the assumed difference in clock rates, in parts per million."`

	MayIdle bool `json:"may_idle,omitempty" doc:"For renew: as in the response that opens the session. The latest result counts."`

	Expired *bool `json:"expired,omitempty" doc:"For denied: whether the cause is that the caller's token has expired."`

	Also []alsoOut `json:"also,omitempty" doc:"For acquire: the additional locks, in the order of the request. With too_old, this and token name the holds that remain of a grant; release them."`

	Named []namedSlot `json:"named_slots,omitempty" doc:"In a named pool, the description of each of the slots."`
}

type batchOut struct {
	Mailbox string    `json:"mailbox" doc:"Where the results of the queued acquires will arrive. Pass it to the poll."`
	Leader  string    `json:"leader" doc:"Names the server process that leads. Another one may have been restored from older data, so check your newest token when this changes."`
	Results []outcome `json:"results" doc:"One result for each request, in the same order."`
}

func (h *Handler) batch(c *call, in *batchIn) (*batchOut, error) {
	if err := checkClient(in.Client); err != nil {
		return nil, err
	}
	requests, err := in.requests()
	if err != nil {
		return nil, err
	}
	m, err := h.mailboxes.enter(c, h, in.Client)
	if err != nil {
		return nil, err
	}
	defer m.leave(c)
	results, err := m.submit(c, in.Requests, requests)
	postponeLarge(results)
	return &batchOut{Mailbox: m.id, Leader: h.process(), Results: results}, err
}

// postponeLarge bounds the size of a response, in which each result can describe a whole named pool.
// Beyond 1 MiB of named slots, it replaces such results with 503, so that the client asks for them
// again.
func postponeLarge(results []outcome) {
	const enough = 1 << 20
	const why = "the acquire was granted, but the response has no space for its slots; send it again"
	total := 0
	for i := range results {
		bytes := results[i].namedBytes()
		if bytes > 0 && total >= enough {
			reason := word(dlmv1.Reason_REASON_UNAVAILABLE)
			results[i] = outcome{Status: http.StatusServiceUnavailable, Reason: reason, Message: why}
		}
		total += bytes
	}
}

func (o *outcome) namedBytes() int {
	bytes := namedBytes(o.Named)
	for _, x := range o.Also {
		bytes += namedBytes(x.Named)
	}
	return bytes
}

func checkClient(id string) error {
	if len(id) < 16 || len(id) > 64 {
		return invalid("client must be a random string of 16 to 64 bytes, not of %d", len(id))
	}
	return nil
}

// requests translates the batch. If one request is malformed, none is sent.
func (in *batchIn) requests() ([]*dlmv1.Request, error) {
	if len(in.Requests) > maxBatch {
		return nil, invalid("the batch has %d requests; the limit is %d", len(in.Requests), maxBatch)
	}
	awaited := map[string][]uint64{} // made here, so that it stays on the stack
	err := in.listAwaited(awaited)
	if err != nil {
		return nil, err
	}
	requests := make([]*dlmv1.Request, len(in.Requests))
	for i := range in.Requests {
		one := &in.Requests[i]
		requests[i], err = one.request()
		if err != nil {
			return nil, invalid("request %d: %s", i, failureOf(err).Message)
		}
		requests[i].Watermark, requests[i].Awaited = retention(awaited[one.Session], uint64(one.Sequence))
	}
	return requests, nil
}

// listAwaited fills all with the sorted sequence numbers whose results each session must keep.
func (in *batchIn) listAwaited(all map[string][]uint64) error {
	count := 0
	for _, a := range in.Awaited {
		count += len(a.Sequences)
		if count > maxAwaited {
			return invalid("the batch lists more than %d awaited numbers", maxAwaited)
		}
		for _, n := range a.Sequences {
			all[a.Session] = append(all[a.Session], uint64(n))
		}
	}
	for i := range in.Requests {
		r := &in.Requests[i]
		all[r.Session] = append(all[r.Session], uint64(r.Sequence))
	}
	for handle, numbers := range all {
		slices.Sort(numbers)
		all[handle] = slices.Compact(numbers)
	}
	return nil
}

// retention tells the lock table which results to keep. awaited has the sorted sequence numbers whose
// results the caller needs, including the request's own. It returns the start of the consecutive run
// that ends at own as the watermark, and the awaited numbers below that.
func retention(awaited []uint64, own uint64) (watermark uint64, below []uint64) {
	at, _ := slices.BinarySearch(awaited, own)
	for at > 0 && awaited[at-1] == awaited[at]-1 {
		at--
	}
	return awaited[at], awaited[:at:at]
}

func (in *requestIn) request() (*dlmv1.Request, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	if in.Sequence == 0 {
		return nil, invalid("sequence is required, and starts at 1")
	}
	r, err := in.operation()
	if err != nil {
		return nil, err
	}
	r.Session, r.Instance, r.Sequence = s.id, s.instance, uint64(in.Sequence)
	return r, nil
}

func (in *requestIn) operation() (*dlmv1.Request, error) {
	switch in.Op {
	case "acquire":
		op := &dlmv1.Acquire{
			Lock: in.Lock, Also: in.Also, Mode: in.Mode.message(), Value: []byte(in.Value),
			Permits: uint64(in.Permits), Pool: in.Pool, Weight: uint64(in.Weight),
			HoldLimitNanos: uint64(in.HoldLimit), LockDelayNanos: uint64(in.LockDelay),
			MinHoldNanos: uint64(in.AtLeast),
		}
		if err := addSelector(op, in.Selector, in.Mode); err != nil {
			return nil, err
		}
		op.Several = op.Mode == dlmv1.Mode_MODE_SHARED
		if in.Wait != nil {
			op.WaitNanos = new(in.Wait.nanos())
		}
		return acquireOf(op), nil
	case "cancel":
		return cancelOf(uint64(in.Acquire)), nil
	case "release":
		return in.release(in.Lock, uint64(in.Token), 0)
	case "extend":
		return renewOf(in.Lock, uint64(in.Token), in.HoldLimit), nil
	case "set_value":
		op := &dlmv1.SetValue{Lock: in.Lock, Token: uint64(in.Token), Value: []byte(in.Value)}
		return &dlmv1.Request{Op: &dlmv1.Request_SetValue{SetValue: op}}, nil
	case "append":
		data, err := (&appendIn{Base64: &in.Base64}).data()
		op := &dlmv1.Append{File: in.File, Lock: in.Lock, Token: uint64(in.Token), Data: data}
		return &dlmv1.Request{Op: &dlmv1.Request_Append{Append: op}}, err
	case "delete":
		op := &dlmv1.Delete{File: in.File, Lock: in.Lock, Token: uint64(in.Token)}
		return &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: op}}, nil
	case "renew":
		return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}, nil
	case "close":
		return in.close(in.Holds)
	}
	return nil, invalid("op must be acquire, cancel, release, extend, set_value, append, delete, renew or close, not %.40q", in.Op)
}

// outcomeOf translates an answer. Only the results of acquire and extend carry a token. So a caller
// cannot learn of a grant by another request, and work under it while its mailbox may still release it
// as undelivered.
func outcomeOf(op string, a *dlmv1.Answer, driftPPM uint64) outcome {
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		f := failureOf(told(a.GetReason(), a.GetDetail(), 0, a.GetLimit()))
		return outcome{Status: int64(f.status), Reason: f.Reason, Message: f.Message, Expired: f.Expired}
	}
	rho := rhoOf(driftPPM)
	until := func(deadline uint64) int64 {
		return int64(float64(mark{stamp: a.GetStamp()}.reaches(deadline)) / rho / float64(time.Millisecond))
	}
	out := outcome{Status: http.StatusOK}
	switch op {
	case "acquire", "extend":
		out.Token, out.LimitMS = a.GetToken(), until(a.GetHoldDeadline())
		out.DeadlineMS = deadlineMS(a.GetHoldDeadline())
		out.Slots = dlmv1.SlotNumbers(a.GetSlots())
		out.Named = namedSlotsOf(a.GetSlots())
	case "append":
		out.Offset = a.GetOffset()
	case "renew":
		out.HeldMS = until(a.GetSessionDeadline())
		out.StampMS, out.DriftPPM = stampMS(a.GetStamp()), driftPPM
		out.MayIdle = a.GetMayIdle()
		for _, l := range a.GetLosses() {
			out.Lost = append(out.Lost, lossOf(l))
		}
	}
	return out
}

// maxSlots bounds the slots in one result, however many locks it has.
const maxSlots = 1024

// withAlso adds the additional locks to the result of a granted acquire. holds normally lists all of the
// acquire's locks, in order. If the acquire was repeated after its stored result was discarded, holds
// lacks those that have ended since, and the result becomes an error.
func (o outcome) withAlso(acquire lockNames, holds []*dlmv1.Hold) outcome {
	if len(holds) <= len(acquire.also) {
		const why = "the acquire was granted, but has lost a lock since; release the others"
		o = outcome{Status: http.StatusConflict, Reason: word(dlmv1.Reason_REASON_TOO_OLD), Message: why, Token: o.Token}
	}
	if len(o.Slots)*len(holds) > maxSlots {
		o.Slots, o.Named = nil, nil
	}
	for _, h := range holds {
		switch {
		case h.GetLock() == acquire.first:
		case len(o.Slots) > 0:
			o.Also = append(o.Also, alsoOf(h))
		default:
			o.Also = append(o.Also, alsoOut{Lock: h.GetLock(), Token: h.GetToken()})
		}
	}
	return o
}

type pollIn struct {
	Client  string `json:"client" required:"true" doc:"As in the batch."`
	Mailbox string `json:"mailbox" required:"true" doc:"From the response in which the acquires were queued."`
	After   number `json:"after" doc:"The position of this mailbox's previous poll. It acknowledges the results up to there."`
	Poll    span   `json:"poll" doc:"How long to wait for a result, up to a minute. By default, the poll does not wait."`
}

// lateOutcome is the result of an acquire that was queued.
type lateOutcome struct {
	Session  string  `json:"session" doc:"Session handle."`
	Sequence uint64  `json:"sequence" doc:"Sequence of the acquire."`
	Result   outcome `json:"result" doc:"Its final result."`
}

type pollOut struct {
	Ended    bool          `json:"ended" doc:"True if the mailbox no longer exists. Send its queued acquires again, unchanged."`
	Results  []lateOutcome `json:"results" doc:"The oldest results, for up to 256 locks."`
	Position uint64        `json:"position" doc:"Pass it as after in the next poll."`
}

func (h *Handler) poll(c *call, in *pollIn) (*pollOut, error) {
	if err := checkClient(in.Client); err != nil {
		return nil, err
	}
	if time.Duration(in.Poll) > longestPoll {
		return nil, invalid("poll is %v; the limit is %v", time.Duration(in.Poll), longestPoll)
	}
	m, err := h.mailboxes.enter(c, h, in.Client)
	if err != nil {
		return nil, err
	}
	defer m.leave(c)
	if m.id != in.Mailbox {
		return &pollOut{Ended: true, Results: []lateOutcome{}}, nil
	}
	return m.collect(c, uint64(in.After), time.Duration(in.Poll))
}
