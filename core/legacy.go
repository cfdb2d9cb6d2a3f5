package core

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
	"dlm/internal/inventory"
)

// This file names each rule that a batch version has introduced, and has the code that only older entries
// run. To learn today's rules, skip every branch under c.before, and assume that c.has is true.

const (
	abandons           = Version2 // Abandon takes effect
	fencedWithoutLease = Version2 // the rejection of a replaced instance reports no lease
	frozenLeases       = Version2 // only a response that lists the revoked holds reports a longer lease
	impliedWatermarks  = Version2 // old results are discarded also if the client sends no watermark
	lastingTombstones  = Version2 // a revoked hold is reported until its client acknowledges it
	minimumWindow      = Version2 // every session has a window of at least minWindow
	repeatedGrants     = Version2 // an acquire whose result was discarded gets its grant again

	closeAfterAttach    = Version3 // an attach to a revoked session returns the sequence for a Close
	lateParsing         = Version3 // permissions are parsed only for a caller that may set them
	operatorSessions    = Version3 // an operator can open a session whatever the limits
	ownedSessions       = Version3 // only its owner may act for a session; see access_owner.go
	permissionToUse     = Version3 // changing a lock's value or handing it over needs a permission
	quotasCountLosses   = Version3 // lock-delays and unacknowledged revocations count towards quotas
	quotasCountUpgrades = Version3 // waiting upgrades count towards the quota of waiters
	suspendedPermits    = Version3 // an upgraded semaphore hold remembers its permits

	endedHolds      = Version4 // the history records ended holds, and ReportExit takes effect
	rememberedCalls = Version4 // a waiter keeps cancel_with_call, so that a new leader can abandon it
	slotNumbers     = Version4 // semaphore holds have slots
	tokenFloors     = Version4 // a batch has a date, and raises tokens and session IDs

	behindOwnAcquires = Version5 // an acquire can wait behind its own session's hold
	slotsInHistory    = Version5 // a history record has its hold's slots

	keepingNeedsPermission = Version6 // keeping a hold longer than its acquire asked needs permission
	minimumOnAttach        = Version6 // an attach reports minimum hold times
	rememberedBehindOwn    = Version6 // a behind_own waiter fails if the revoked hold ends unacknowledged
	revocationFreesKept    = Version6 // revoking a session frees its kept holds, and lists the holds taken
	sessionGap             = Version6 // session IDs run far above the tokens

	expiringTokens = Version7 // an access token can have an expiry

	enablingRejectsNobody = Version8 // enabling a slot rejects no waiter

	changesUnderExclusiveHold = Version10 // attributes may change while the pool is held as a whole
	dirtyAfterChange          = Version10 // a named slot is dirty after it is enabled or its attributes change
	namedHoldsInHistory       = Version10 // the history records even short holds of named slots
	selectorComparisons       = Version10 // selectors have ">=" and "<"

	pinnedSessions  = Version11 // a session can be pinned against takeovers by other processes
	slotReasons     = Version11 // a disabled slot has a set of reasons, and a release can add one
	spreadGrants    = Version11 // a named pool varies the slots it grants, and does not take the lowest
	tokensNeedRules = Version11 // an access token has the operate permission only if a rule gives it

	detailedRefusals = Version12 // a refusal says how a kept hold ended, and a timeout how many waiters were ahead
	freedInHistory   = Version12 // a history record says until when its revoked or kept hold blocked the lock
	idleSessions     = Version12 // the answers to Open and KeepAlive say whether the session may idle
	paddedReasons    = Version12 // removing a slot's reason ignores the white space around its text
	separateDrains   = Version12 // a change must not confuse the empty reasons of different changes
)

// has reports whether the entry that is being applied, or else the last one, follows a rule.
func (c *Core) has(rule uint64) bool { return c.version >= rule }

// before reports whether that entry is older than a rule.
func (c *Core) before(rule uint64) bool { return c.version < rule }

// pruneTombstones drops each tombstone (see revoke.go) once the time until which its hold blocked the
// lock has passed. It does so only in entries before lastingTombstones, and must precede every use of
// the list.
func (c *Core) pruneTombstones(s *session) {
	if c.before(lastingTombstones) && len(s.tombstones) > 0 {
		s.setTombstones(slices.DeleteFunc(s.tombstones, func(t holdTombstone) bool { return t.until <= c.now }))
	}
}

// wasForeign reports whether the caller may not act for the session, in entries before ownedSessions.
func (c *Core) wasForeign(s *session, caller string) bool {
	otherName := !permission.SameClient(s.who, caller)
	return s.who != "" && otherName && (c.Restricted() || c.tokenInvalid(caller))
}

// parseEarly checks permissions before lateParsing. Those entries report a syntax error before a missing
// permission.
func (c *Core) parseEarly(text string) reject.Rejection {
	f := checkRightsText(text, maxPermissionsBytes)
	if f.Reason == dlmv1.Reason_REASON_OK {
		_, f = parseNewPermissions(c.version, text)
	}
	return f
}

// refuseComparisons rejects a selector with ">=" or "<", in entries before selectorComparisons. Such a
// selector was invalid then, but a leader still logged it if the acquire also exceeded a configurable
// limit. That limit may have been raised before the entry was applied. m may be nil.
func refuseComparisons(m *dlmv1.Acquire) reject.Rejection {
	if inventory.Selector(m.GetSelector()).Compares() {
		return reject.Invalid("the selector has a term that is neither KEY=VALUE nor KEY!=VALUE")
	}
	return reject.Rejection{}
}
