package conformance

import (
	"maps"
	"slices"
	"testing"
)

// violation is a [bug] against a rule of docs/protocol.md. A scenario that the rule cites must catch it.
type violation struct {
	library, name, scenario string
	check                   check
	edits                   []edit
}

// violations are listed by rule. Most are in the Java client, which follows the page.
var violations = map[string][]violation{
	"R1": {
		{"java", "lease-from-answer", "late-renewal", safeLeases, []edit{
			{"engine/Exchange.java", "new Sample(firstSent, ", "new Sample(engine.now(), "},
		}},
		{"java", "lease-from-last-copy", "repeated-grant", safeLeases, []edit{
			{"engine/Exchange.java", "if (!wasSent()) {", "firstSent = engine.now(); if (attempts == 0) {"},
		}},
		{"java", "ignores-drift", "drift-bound", safeLeases, []edit{
			{"engine/Router.java", "leader.getDriftPpm()", "0"},
		}},
		{"java", "trusts-its-clock", "drift-bound", safeLeases, []edit{
			{"engine/Engine.java", "SLOWEST_CLOCK = 0.9", "SLOWEST_CLOCK = 1"},
		}},
		{"python", "trusts-its-clock", "drift-bound", safeLeases, []edit{
			{"_limit.py", "TRUST = 0.9", "TRUST = 1"},
		}},
		{"go", "ignores-drift", "drift-bound", safeLeases, []edit{
			{"engine/lease.go", "1e6+ppm)", "1e6)"},
		}},
		{"java", "failure-is-a-sample", "false-samples", safeLeases, []edit{
			{"engine/Session.java", "!Reasons.isOk(answer) || answer.getMoreLosses()", "answer.getMoreLosses()"},
		}},
		{"java", "attach-is-a-sample", "false-samples", safeLeases, []edit{
			{"engine/Session.java", "} else if (answer.getStamp() > sent.stampBefore()) {", "} else if (answer.getStamp() <= sent.stampBefore()) { extendLease(sent, answer); } else {"},
		}},
		{"java", "ignores-raised-drift", "raised-drift", safeLeases, []edit{
			{"engine/Router.java", "rho() > before", "false"},
		}},
	},
	"R2": {
		{"java", "clock-stops-in-suspend", "suspend", safeLeases, []edit{
			{"LeaseClock.java", "known.added + jump", "known.added"},
		}},
		{"java", "held-ignores-clock", "clock-jump", safeLeases, []edit{
			{"engine/Grant.java", "lost.join() : expiry", "lost.join() : null"},
		}},
		{"java", "renewal-revives-a-hold", "final-loss", result, []edit{
			{"engine/Session.java", "() -> lose(Loss.Cause.LEASE_EXPIRED, NOT_RENEWED)", "this::checkGrants"},
			{"ClientHold.java", "loss().isEmpty() && !released", "loop.clock.now() < grant.end() && !released"},
		}},
	},
	"R3": {
		{"java", "trusts-notices", "lost-notice", safeLeases, []edit{
			{"engine/Session.java", "answer.getLossesList()", "answer.getLossesList().subList(0, 0)"},
		}},
		{"java", "applies-one-loss", "many-losses", safeLeases, []edit{
			{"engine/Session.java", "answer.getLossesList()", "answer.getLossesList().stream().limit(1).toList()"},
		}},
		{"python", "applies-one-loss", "many-losses", safeLeases, []edit{
			{"_session.py", `result.get("lost", ())`, `result.get("lost", ())[:1]`},
		}},
		{"java", "stale-token-is-no-loss", "loss-in-result", safeLeases, []edit{
			{"engine/Reasons.java", "case REASON_STALE_TOKEN -> Loss.Cause.STALE_TOKEN;", ""},
		}},
		{"java", "result-ends-no-session", "loss-in-result", safeLeases, []edit{
			{"engine/Session.java", "loseIfEnded(answer.getReason(), answer.getDetail());\n    operation.complete", "operation.complete"},
		}},
	},
	"R4": {
		{"java", "forgets-early-loss", "overtaken-grant", safeLeases, []edit{
			{"engine/Attempt.java", "!Collections.disjoint(lostTokens, tokens.values())", "false"},
		}},
		{"java", "forgets-early-loss-in-group", "overtaken-group", safeLeases, []edit{
			{"engine/Attempt.java", " || acquire.getAlsoList().contains(lock)", ""},
		}},
		{"python", "forgets-early-loss", "overtaken-grant", safeLeases, []edit{
			{"_session.py", "if self._revoked and (loss", "if False and (loss"},
		}},
		{"java", "watches-one-of-several", "many-losses", safeLeases, []edit{
			{"engine/Session.java", "releasing.get(token);\n    if (grant != null)", "releasing.get(token);\n    if (grant != null && grant.token == token)"},
		}},
	},
	"R5": {
		{"java", "acknowledges-at-once", "revoke-under-work", leaseKept, []edit{
			{"engine/Grant.java", "cause == Loss.Cause.HOLD_LIMIT && tokens.size() == 1", "true"},
		}},
		{"java", "loss-as-release", "early-notice", truthful, []edit{
			{"engine/Grant.java", ".setKind(kind)", ""},
		}},
		{"java", "close-stops-renewing", "close-under-work", leaseKept, []edit{
			{"engine/Session.java", "engine.isClosed() && isLive() && grants.isEmpty()", "engine.isClosed() && isLive()"},
		}},
		{"java", "closes-under-work", "revoked-session", leaseKept, []edit{
			{"engine/Session.java", "State.DRAINING && isUnused()", "State.DRAINING"},
		}},
		{"java", "releases-at-expiry", "final-loss", leaseKept, []edit{
			{"engine/Grant.java", "timer.after(session.ttl() + ", "timer.after("},
		}},
		{"java", "keeps-no-minimum", "at-least", result, []edit{
			{"engine/Grant.java", ".setKeepNanos(keep)", ""},
		}},
	},
	"R6": {
		{"python", "assumes-no-drift", "unanswered-drift", safeLeases, []edit{
			{"_limit.py", "or _MOST_DRIFT", "or 1"},
		}},
		{"java", "assumes-longer-limit", "unanswered-extend", safeLeases, []edit{
			{"engine/HoldLimit.java", "Math.min(endBefore, ", "Math.max(endBefore, "},
		}},
		{"java", "several-renews", "crossed-extends", safeLeases, []edit{
			{"engine/HoldLimit.java", "if (extensions.size() == 1) {", "if (true) {"},
			{"engine/HoldLimit.java", "if (unanswered.isEmpty()) {", "if (true) {"},
			{"engine/HoldLimit.java", "if (!extensions.isEmpty()) {", "if (false) {"},
		}},
		{"python", "several-renews", "crossed-extends", safeLeases, []edit{
			{"_hold.py", "if earlier:", "if False:"},
		}},
		{"java", "extends-one-of-several", "several-extended", safeLeases, []edit{
			{"engine/HoldLimit.java", "Renew.Builder renew =", "if (token != grant.token) { return; }\nRenew.Builder renew ="},
		}},
		{"typescript", "limit-from-answer", "late-limit", safeLeases, []edit{
			{"claim.ts", "answered(limitMs, sent, ", "answered(limitMs, now(), "},
		}},
		{"java", "timeout-restores-the-limit", "abandoned-extend", safeLeases, []edit{
			{"engine/HoldLimit.java", "mayHaveEffect = true;", ""},
		}},
	},
	"R7": {
		{"java", "never-gives-up", "unreleased-loss", noOrphans, []edit{
			{"engine/Grant.java", "timer.after(session.ttl() + ", "timer.after(1000 * session.ttl() + "},
		}},
		{"java", "releases-before-the-limit", "hold-limit", result, []edit{
			{"engine/Grant.java", "timer.after(session.ttl() + ", "timer.after(100_000_000 + 0 * "},
		}},
	},
	"R8": {
		{"java", "refusal-ends-a-release", "refused-release", noOrphans, []edit{
			{"engine/Reasons.java", "isTransient(answer.getReason()) || answer.getIndex() == 0", "false"},
		}},
		{"java", "repeat-with-new-sequence", "faults-in-append", exactlyOnce, []edit{
			{"engine/Window.java", "request.setSession(session)", "if (wasSent() && request.hasAppend()) { awaited.remove(sequence); awaited.put(sequence = next++, this); }\nrequest.setSession(session)"},
		}},
		{"java", "unlogged-is-a-result", "undecided-answers", result, []edit{
			{"engine/Reasons.java", " || answer.getIndex() == 0", ""},
		}},
		{"java", "full-window-is-a-result", "undecided-answers", leaseKept, []edit{
			{"engine/Reasons.java", "REASON_WINDOW_FULL -> true", "REASON_WINDOW_FULL -> false"},
		}},
		{"java", "repeats-with-shorter-wait", "repeated-wait", result, []edit{
			{"engine/Window.java", "request.setSession(session)", "if (request.getAcquire().getWaitNanos() > 0) { request.setAcquire(request.getAcquire().toBuilder().setWaitNanos(request.getAcquire().getWaitNanos() - 1)); }\nrequest.setSession(session)"},
		}},
	},
	"R9": {
		{"java", "never-cancels", "cancellation", noOrphans, []edit{
			{"engine/Attempt.java", "undelivered != null || !operation.wasSent()", "true"},
		}},
		{"java", "ignores-grant-in-cancel", "crossed-cancel", noOrphans, []edit{
			{"engine/Attempt.java", "answer.getCancelled() == Reason.REASON_OK ? answer : null", "null"},
		}},
		{"java", "ignores-unwanted-grant", "crossed-cancel", noOrphans, []edit{
			{"engine/Attempt.java", "Reasons.isOk(answer) ? answer : null", "null"},
		}},
		{"java", "releases-one-of-several", "several-cancelled", noOrphans, []edit{
			{"engine/Attempt.java", "tokensIn(granted).forEach(session::releaseUnused)", "session.releaseUnused(acquire.getLock(), granted.getToken())"},
		}},
	},
	"R10": {
		{"java", "waiters-fill-the-window", "full-window", noLoss, []edit{
			{"engine/Window.java", "limit(Priority.ORDINARY) * 3 / 4", "size"},
			{"engine/Window.java", "size - 1 - Math.max(1, size / 64)", "size"},
		}},
		{"java", "lists-nothing-as-awaited", "old-request", noOrphans, []edit{
			{"engine/Window.java", "request.build()", "request.clearAwaited().build()"},
		}},
	},
	"R11": {
		{"java", "release-drops-appends", "last-writes", ordered, []edit{
			{"engine/Grant.java", "ending = decided;", "ending = decided; writes.failAll(() -> new DlmException(\"released\"));"},
		}},
		{"java", "release-overtakes-appends", "last-writes", ordered, []edit{
			{"engine/Grant.java", " || !writes.isEmpty()", ""},
		}},
		{"java", "appends-overtake", "appends-under-faults", ordered, []edit{
			{"engine/Grant.java", "writes.add(lock, file, data, result)", "new Writes(engine, this).add(lock, file, data, result)"},
		}},
		{"java", "abandoned-write-lands", "abandoned-write", ordered, []edit{
			{"engine/Window.java", "fence = next;", ""},
		}},
	},
	"R12": {
		{"java", "stays-with-frozen-member", "frozen-behind-balancer", noLoss, []edit{
			{"engine/Router.java", "create(this::search)", "create(() -> {})"},
		}},
		{"java", "forgets-addresses", "name-outage", noLoss, []edit{
			{"engine/Endpoints.java", "!addresses.isEmpty()", "true"},
		}},
	},
	"R13": {
		{"java", "ignores-rollback", "late-rollback", result, []edit{
			{"engine/Session.java", "sent.isContradictedBy(answer)", "false"},
		}},
		{"java", "ignores-cluster-id", "signs-of-rollback", safeLeases, []edit{
			{"engine/Router.java", `engine.sessions.forgetAll("the cluster was replaced or restored");`, ""},
		}},
		{"java", "ignores-earlier-stamp", "signs-of-rollback", safeLeases, []edit{
			{"engine/Sessions.java", "answer.getStamp() < sent.stampBefore()", "false"},
		}},
		{"java", "ignores-next-sequence", "signs-of-rollback", safeLeases, []edit{
			{"engine/Session.java", "answer.getNextSequence() <= knownSequence", "false"},
		}},
		{"java", "ignores-missing-hold", "signs-of-rollback", safeLeases, []edit{
			{"engine/Session.java", "grant != null && grant.isCurrent()", "false"},
		}},
		{"java", "closes-after-rollback", "signs-of-rollback", safeLeases, []edit{
			{"engine/Session.java", "forget(Sessions.ROLLED_BACK);", "lose(Loss.Cause.SESSION_ENDED, Sessions.ROLLED_BACK); close();"},
		}},
		{"java", "judges-old-attach", "no-rollback", result, []edit{
			{"engine/Session.java", "answer.getStamp() > sent.stampBefore()", "true"},
		}},
		{"java", "ignores-more-holds", "no-rollback", result, []edit{
			{"engine/Session.java", "answer.getMoreHolds() || ", ""},
		}},
	},
	"R14": {
		{"java", "accepts-any-name", "other-name", result, []edit{
			{"net/TlsTransport.java", `Algorithm("HTTPS")`, "Algorithm(null)"},
		}},
		{"java", "token-in-plaintext", "other-name", result, []edit{
			{"net/Address.java", "LOOPBACK.matcher(host).matches()", "true"},
		}},
		{"java", "tries-only-newest-token", "expired-and-refused", progress, []edit{
			{"engine/Keyring.java", "versions.addAll(accepted);", ""},
		}},
		{"java", "refusal-ends-a-session", "expired-and-refused", result, []edit{
			{"engine/Router.java", "isMarkedUnused(why) && ", ""},
		}},
	},
	"R15": {
		{"java", "forgets-earlier-token", "renamed-token", leaseKept, []edit{
			{"engine/Keyring.java", "if (!hasSessions) {", "if (true) {"},
		}},
		{"java", "denial-is-a-result", "renamed-token", leaseKept, []edit{
			{"engine/Session.java", "foreign && engine.router.onSessionDenied()", "false"},
		}},
	},
	"R16": {
		{"java", "expired-ignores-the-mark", "expired-and-revoked", result, []edit{
			{"engine/Router.java", "cluster.equals(why.unusedIn())", "false"},
		}},
		{"java", "expired-needs-one-mark", "expired-and-in-doubt", result, []edit{
			{"engine/Keyring.java", "unused.containsAll(accepted)", "!unused.isEmpty()"},
		}},
		{"java", "expired-believes-any-cluster", "expired-and-refused", result, []edit{
			{"engine/Router.java", "cluster.equals(why.unusedIn())", `!java.util.Objects.toString(why.unusedIn(), "").isEmpty()`},
		}},
	},
	"R17": {
		{"java", "counts-a-limit-once", "missed-pause", safeLeases, []edit{
			{"engine/LimitDeadline.java", "newer.sent() <= sample.sent()", "true"},
		}},
		{"java", "trusts-an-extension", "forgotten-extend", safeLeases, []edit{
			{"engine/Session.java", "audit.startIfNeeded();", ""},
		}},
	},
	"R18": {
		{"go", "drops-the-selector", "selectors", result, []edit{
			{"named.go", "o.acquire.Selector += selector", ""},
		}},
	},
	"R19": {
		{"go", "clean-by-default", "slot-marks", result, []edit{
			{"engine/named.go", "m.clean > m.joined", "m.clean >= m.joined"},
		}},
	},
}

// allBugs returns the violations and the other bugs.
func allBugs(t *testing.T) []bug {
	all := slices.Clone(bugs)
	for _, number := range slices.Sorted(maps.Keys(violations)) {
		for _, v := range violations[number] {
			sc, found := findScenario(soloScenarios(), v.scenario)
			if !found {
				t.Fatalf("%s: there is no scenario %q", v.name, v.scenario)
			}
			all = append(all, bug{v.library, v.name + "-" + number, sc.play, v.check, v.edits})
		}
	}
	return all
}

func TestEachRuleHasAViolation(t *testing.T) {
	unmatched := maps.Clone(violations)
	for _, r := range readRules(t) {
		if len(violations[r.number]) == 0 {
			t.Errorf("%s has no planted bug in violations_test.go", r.number)
		}
		for _, v := range violations[r.number] {
			if !r.cites(v.scenario) {
				t.Errorf("%s does not cite %s, which catches %s", r.number, v.scenario, v.name)
			}
		}
		delete(unmatched, r.number)
	}
	for number := range unmatched {
		t.Errorf("docs/protocol.md has no rule %s", number)
	}
}
