package web

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"unicode/utf8"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/holdend"
	"dlm/internal/memberid"
)

// This file has the JSON forms of locks, sessions, files, members and the server's status, and most of
// their endpoints. Fields that `dlm -o json` also prints have the same names here. Durations are in
// seconds of cluster time.

type pageIn struct {
	Prefix string `json:"prefix" doc:"Return only names with this prefix."`
	After  string `json:"after" doc:"Start after this name. Pass next from the previous page."`
	Limit  number `json:"limit" doc:"Maximum number of results. Default 100, at most 1000."`
}

type lockInfo struct {
	Lock      string  `json:"lock" doc:"Lock name."`
	Holders   []party `json:"holders" doc:"Holders, in the order in which they were granted the lock."`
	Waiters   []party `json:"waiters" doc:"Waiters, in queue order."`
	Permits   uint64  `json:"permits,omitempty" doc:"Total number of permits, if the lock is used as a semaphore. Those of a pool are its slots that are in service or draining."`
	Taken     uint64  `json:"taken,omitempty" doc:"Number of permits in use."`
	DelaySecs float64 `json:"delay_seconds,omitempty" doc:"Remaining lock-delay, during which no client can acquire the lock."`
	More      bool    `json:"more,omitempty" doc:"True if the lock has more holders or waiters than are listed."`

	UnlistedHolders uint64 `json:"unlisted_holders,omitempty" doc:"Number of further holders, in a response that lists only the first few."`
	UnlistedWaiters uint64 `json:"unlisted_waiters,omitempty" doc:"Number of further waiters, in such a response."`

	Pool *poolInfo `json:"pool,omitempty" doc:"Present if the lock is a pool."`
}

// party is a holder or a waiter.
type party struct {
	Session     uint64   `json:"session" doc:"Session ID."`
	Label       string   `json:"label,omitempty" doc:"Session label."`
	Client      string   `json:"client,omitempty" doc:"Authenticated principal that owns the session."`
	Mode        string   `json:"mode" doc:"Lock mode: exclusive or shared."`
	Weight      uint64   `json:"weight,omitempty" doc:"Number of permits held or requested."`
	Slots       []uint64 `json:"slots,omitempty" doc:"Slots of a semaphore's holder, as in the response to its acquire."`
	SlotsBelow  uint64   `json:"slots_below,omitempty" doc:"For a waiter that names permits in a pool: it can get only slots below this number."`
	Token       uint64   `json:"token,omitempty" doc:"Holder's fencing token."`
	Value       string   `json:"value,omitempty" doc:"Holder's value, if it is valid UTF-8."`
	ValueBase64 string   `json:"value_base64,omitempty" doc:"Holder's value, base64-encoded, if it is not valid UTF-8."`
	Began       string   `json:"began,omitempty" doc:"Time of a holder's grant by the leader's clock, in RFC 3339. Absent if unknown."`
	AgeSecs     float64  `json:"age_seconds" doc:"Time since the grant, or since the wait began, without the time in which the cluster had no leader."`
	LeftSecs    float64  `json:"lease_seconds,omitempty" doc:"Time until the hold expires unless it is renewed. Holders only."`
	LimitSecs   float64  `json:"limit_seconds,omitempty" doc:"Time until the hold limit ends the hold, even if its session is renewed. Only for holders with one."`
	TimeoutSecs float64  `json:"timeout_seconds,omitempty" doc:"Time until the wait times out. Only for waiters with a timeout."`
	Revoked     bool     `json:"revoked,omitempty" doc:"True if the hold was revoked. The lock stays blocked until the holder acknowledges that or its lease expires."`
	Kept        bool     `json:"kept,omitempty" doc:"True if the hold has ended, and the lock is only kept for its minimum hold time."`
	Expired     bool     `json:"expired,omitempty" doc:"True if a kept hold ended because its session expired."`
	ExitStatus  *int64   `json:"exit_status,omitempty" doc:"Exit status of a kept hold, as in the history."`
	Upgrade     bool     `json:"upgrade,omitempty" doc:"True if the waiter upgrades its shared hold. It is served first."`
	Together    uint64   `json:"together,omitempty" doc:"Number of locks that the waiter acquires at once, if more than one."`

	Named    []namedSlot `json:"named_slots,omitempty" doc:"In a named pool, the description of each of the slots."`
	Selector string      `json:"selector,omitempty" doc:"Waiter's selector, if it has one."`

	BlockedBy *waitExplanation `json:"blocked_by,omitempty" doc:"Why the waiter waits. A single lock has it for its first 100 waiters and an upgrade, a session for its waits, and the overview and readable lists for each lock's next waiter."`

	Found         bool     `json:"found,omitempty" doc:"In a search for locks: true if this holder or waiter matches find."`
	FailedTrySecs *float64 `json:"failed_try_seconds,omitempty" doc:"Time since the hold last made a try fail. A try counts for the lock's newest hold, if that is at least a second old and has no hold limit. While that hold lasts, it also counts for the older ones. Only in a single lock, the overview and readable lists."`
}

func lockOf(l *dlmv1.LockInfo, stamp uint64) lockInfo {
	v := lockInfo{
		Lock: l.GetLock(), Holders: []party{}, Waiters: []party{}, Permits: l.GetPermits(), Taken: l.GetTaken(),
		DelaySecs: secs(stamp, l.GetDelayedUntil()), More: l.GetMore(), Pool: poolInLock(l.GetPool()),
		UnlistedHolders: l.GetUnlistedHolders(), UnlistedWaiters: l.GetUnlistedWaiters(),
	}
	for _, x := range l.GetHolders() {
		v.Holders = append(v.Holders, holderOf(x, stamp))
	}
	for _, x := range l.GetWaiters() {
		v.Waiters = append(v.Waiters, explainedWaiterOf(x, l.ExplanationOf(x), stamp))
	}
	return v
}

func holderOf(x *dlmv1.Holder, stamp uint64) party {
	until := x.GetSessionDeadline()
	if x.GetHoldDeadline() != 0 {
		until = min(until, x.GetHoldDeadline())
	}
	p := party{
		Session: x.GetSession(), Label: x.GetLabel(), Client: x.GetWho(), Mode: modeName(x.GetMode()), Weight: x.GetWeight(), Token: x.GetToken(),
		AgeSecs: secs(x.GetGranted(), stamp), LeftSecs: secs(stamp, until), Revoked: x.GetRevoked(), Slots: dlmv1.SlotNumbers(x.GetSlots()),
	}
	p.Began = holdend.Date(x.GetBeganUnixMillis())
	p.Named = namedSlotsOf(x.GetSlots())
	p.Kept, p.Expired = x.GetKept(), x.GetExpired()
	if !p.Kept {
		p.LimitSecs = secs(stamp, x.GetHoldDeadline())
	}
	if x.ExitStatus != nil {
		p.ExitStatus = new(int64(x.GetExitStatus()))
	}
	if at := x.GetFailedTry(); at != 0 {
		p.FailedTrySecs = new(secs(at, stamp))
	}
	if utf8.Valid(x.GetValue()) {
		p.Value = string(x.GetValue())
	} else {
		p.ValueBase64 = base64.StdEncoding.EncodeToString(x.GetValue())
	}
	return p
}

func waiterOf(x *dlmv1.Waiter, stamp uint64) party {
	return party{
		Session: x.GetSession(), Label: x.GetLabel(), Client: x.GetWho(), Mode: modeName(x.GetMode()), Weight: x.GetWeight(),
		AgeSecs: secs(x.GetSince(), stamp), TimeoutSecs: secs(stamp, x.GetWaitDeadline()), SlotsBelow: x.GetSlotsBelow(),
		Selector: x.GetSelector(),
		Upgrade:  x.GetReplaces() != 0, Together: x.GetTogether(),
	}
}

func modeName(m dlmv1.Mode) string {
	if m == dlmv1.Mode_MODE_SHARED {
		return "shared"
	}
	return "exclusive"
}

// secs is the time from one stamp to a later one.
func secs(from, to uint64) float64 { return float64(to-min(from, to)) / 1e9 }

type locksOut struct {
	Locks []lockInfo `json:"locks" doc:"Locks that are held, have waiters or are in a lock-delay, in order of name."`
	Next  string     `json:"next,omitempty" doc:"Present if there are more results. Pass it as after to get the next page."`
	Now   string     `json:"now" doc:"Current time by the leader's clock, in RFC 3339."`
}

func (h *Handler) lock(c *call, _ *empty) (*lockInfo, error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: c.name, Explain: true}}})
	if err != nil {
		return nil, err
	}
	return new(lockOf(a.GetLock(), a.GetStamp())), nil
}

// after returns the read that continues a lock's holders and waiters where a truncated answer ended.
func after(l *dlmv1.LockInfo) *dlmv1.GetLock {
	next := &dlmv1.GetLock{Lock: l.GetLock()}
	if n := len(l.GetWaiters()); n > 0 {
		next.AfterWaiter = l.GetWaiters()[n-1]
	} else if n := len(l.GetHolders()); n > 0 {
		next.AfterHolder = l.GetHolders()[n-1]
	}
	return next
}

type sessionInfo struct {
	Session  uint64  `json:"session" doc:"Session ID."`
	Label    string  `json:"label" doc:"Label that identifies the session to operators."`
	Client   string  `json:"client,omitempty" doc:"Authenticated principal that owns the session."`
	Instance uint64  `json:"instance" doc:"Number of processes that have owned the session. Each attach adds one."`
	TTLSecs  float64 `json:"ttl_seconds" doc:"Session TTL."`
	AgeSecs  float64 `json:"age_seconds" doc:"Time since the session was opened."`
	LeftSecs float64 `json:"lease_seconds" doc:"Time until the session expires unless it is renewed."`
	Holds    uint64  `json:"holds" doc:"Number of locks that the session holds."`
	Waits    uint64  `json:"waits" doc:"Number of locks that the session is waiting for."`
	Revoked  bool    `json:"revoked" doc:"True if an operator revoked the session and it has not yet closed or expired."`
}

type sessionsOut struct {
	Sessions []sessionInfo `json:"sessions" doc:"Open sessions, in order of ID."`
	Next     uint64        `json:"next,omitempty" doc:"Present if there are more results. Pass it as after to get the next page."`
	partialOut
}

func sessionOf(s *dlmv1.SessionInfo, stamp uint64) sessionInfo {
	v := sessionInfo{
		Session: s.GetSession(), Label: s.GetLabel(), Client: s.GetWho(), Instance: s.GetInstance(), TTLSecs: secs(0, s.GetTtlNanos()),
		LeftSecs: secs(stamp, s.GetSessionDeadline()),
		Holds:    s.GetHolds(), Waits: s.GetWaits(), Revoked: s.GetRevoked(),
	}
	if s.GetTtlNanos() != 0 { // a caller that may read only some locks gets none of a session's times
		v.AgeSecs = secs(s.GetOpened(), stamp)
	}
	return v
}

type fileInfo struct {
	File     string `json:"file" doc:"File name."`
	Lock     string `json:"lock" doc:"Lock that guards the file."`
	Length   uint64 `json:"length" doc:"File length in bytes."`
	Checksum string `json:"crc32c" doc:"CRC-32C of the whole file, in hexadecimal."`
}

type filesOut struct {
	Files []fileInfo `json:"files" doc:"Files, in order of name."`
	Next  string     `json:"next,omitempty" doc:"Present if there are more results. Pass it as after to get the next page."`
}

func (h *Handler) files(c *call, in *pageIn) (*filesOut, error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{Prefix: in.Prefix, After: in.After, Limit: uint64(in.Limit)}}})
	if err != nil {
		return nil, err
	}
	out := &filesOut{Files: []fileInfo{}}
	for _, f := range a.GetFiles() {
		out.Files = append(out.Files, fileInfo{f.GetFile(), f.GetLock(), f.GetLength(), fmt.Sprintf("%08x", f.GetChecksum())})
	}
	if n := len(out.Files); a.GetMore() && n > 0 {
		out.Next = out.Files[n-1].File
	}
	return out, nil
}

type statusOut struct {
	Version   string `json:"version" doc:"Server version."`
	ClusterID string `json:"cluster_id" doc:"Cluster ID in hexadecimal, as in the server's log."`
	MemberID  string `json:"member_id" doc:"Member ID in hexadecimal, as in the server's log."`
	Term      uint64 `json:"term" doc:"Current Raft term."`
	Index     uint64 `json:"index" doc:"Index of the last applied log entry."`
	Sessions  uint64 `json:"sessions" doc:"Number of open sessions."`
	Locks     uint64 `json:"locks" doc:"Number of locks that are held, have waiters or are in a lock-delay."`
	Waiters   uint64 `json:"waiters" doc:"Number of waiters across all locks."`
	Files     uint64 `json:"files" doc:"Number of files."`
	LastToken uint64 `json:"last_token" doc:"Highest fencing token granted so far."`
	Caller    string `json:"caller,omitempty" doc:"Name under which the caller is authenticated."`
	QuietMS   uint64 `json:"quiet_ms,omitempty" doc:"How much longer a restored or recovered cluster grants no locks."`

	Features []string `json:"features" doc:"Optional features of this server: sequence, poll, value, handover, upgrade_wait, batch, endings, batch_also, batch_delete, batch_value, pools, named_slots, comparisons and slot_reasons. Servers that lack this field have none of them."`
}

func (h *Handler) status(c *call, _ *empty) (*statusOut, error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
	if err != nil {
		return nil, err
	}
	s := a.GetStatus()
	return &statusOut{
		Version: s.GetVersion(), ClusterID: hex.EncodeToString(s.GetClusterId()), MemberID: memberid.Format(s.GetMemberId()),
		Term: s.GetTerm(), Index: s.GetIndex(), Sessions: s.GetSessions(), Locks: s.GetLocks(), Waiters: s.GetWaiters(), Files: s.GetFiles(),
		LastToken: s.GetLastToken(), Caller: s.GetCaller(), Features: h.features(),
		QuietMS: (s.GetQuietNanos() + 999_999) / 1e6,
	}, nil
}

type memberInfo struct {
	Member  string   `json:"member" doc:"Member ID in hexadecimal."`
	Name    string   `json:"name,omitempty" doc:"Member name."`
	Address string   `json:"address" doc:"Address that the member advertises to peers and clients."`
	Leads   bool     `json:"leads" doc:"True if the member is the leader."`
	Votes   bool     `json:"votes" doc:"True for a voter, false for a learner."`
	Works   bool     `json:"works" doc:"True if the member is healthy: the leader can reach it and it has caught up."`
	Silent  *float64 `json:"silent_seconds,omitempty" doc:"Time since the leader last heard from the member."`
	Version string   `json:"version,omitempty" doc:"Server version."`
	Leaving bool     `json:"leaving,omitempty" doc:"True if an operator has requested the member's removal."`

	DiskLevel uint64 `json:"disk_level,omitempty" doc:"As the metric dlm_disk_level. Absent if the member has enough space."`
	Disputed  bool   `json:"disputed,omitempty" doc:"True if the member's lock table has diverged from another member's."`

	Stalled  float64       `json:"stalled_seconds,omitempty" doc:"Only for the leader of a cluster that cannot commit: how long its pending log entries have made no progress."`
	Lagging  bool          `json:"lagging,omitempty" doc:"True if the cluster cannot commit, and this voter has not stored the oldest pending entry."`
	Download *downloadInfo `json:"download,omitempty" doc:"Present while the member downloads a snapshot and its files."`
}

type downloadInfo struct {
	Received uint64 `json:"received_bytes" doc:"Bytes received in this attempt."`
	Total    uint64 `json:"total_bytes" doc:"Bytes known to be needed: 0 at first, then the snapshot's size, and then also the missing file data."`
}

type membersOut struct {
	Members []memberInfo `json:"members" doc:"The cluster's members, as the leader sees them."`
}

func (h *Handler) members(c *call, _ *empty) (*membersOut, error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListMembers{ListMembers: &dlmv1.ListMembers{}}})
	if err != nil {
		return nil, err
	}
	out := &membersOut{Members: []memberInfo{}}
	for _, m := range a.GetMembers() {
		v := memberInfo{
			Member: memberid.Format(m.GetMember().GetId()), Name: m.GetMember().GetName(), Address: m.GetMember().GetAddress(),
			Leads: m.GetLeads(), Votes: m.GetVotes(), Works: m.GetWorks(), Version: m.GetVersion(), Leaving: m.GetLeaving(),
			DiskLevel: m.GetDiskLevel(), Disputed: m.GetDisputed(),
			Stalled: secs(0, m.GetStalledNanos()), Lagging: m.GetLagging(),
		}
		if d := m.GetDownload(); d != nil {
			v.Download = &downloadInfo{Received: d.GetReceivedBytes(), Total: d.GetTotalBytes()}
		}
		if m.SilentNanos != nil {
			v.Silent = new(secs(0, m.GetSilentNanos()))
		}
		out.Members = append(out.Members, v)
	}
	return out, nil
}
