#!/usr/bin/env bash
# Runs five steps of work under a lock, using the HTTP API. DLM_SERVER is HOST:PORT[,HOST:PORT...].
# It uses backquotes, because bash 5.2 loses a trap whose signal arrives just before a $(...).
# shellcheck disable=SC2006
IFS=', ' read -ra servers <<<"${DLM_SERVER:-127.0.0.1:50051}"
ttl=30 step_ms=500 # a step must take less than a third of the TTL

# Milliseconds, from a clock that keeps counting while the machine is suspended.
now() { local up; read -r up _ </proc/uptime; echo $((10#${up/./} * 10)); }

# Prints a field of the last answer, or nothing. A string keeps its quotes.
field() { [[ $answer =~ \"$1\":([^,\}]*) ]] && echo "${BASH_REMATCH[1]}"; }

# ask PATH JSON [SECONDS] repeats a request until a server answers. It sets $answer, and $until to the
# end of the lease. It fails if the answer is an error.
ask() {
	local sent held out give_up=$((`now` + ${3:-$ttl} * 1000))
	while sent=`now`; ((sent < give_up)); do
		out=`curl -s -m 5 -w '%{http_code}' -H 'Content-Type: application/json' -d "$2" "http://${servers[0]}$1"` || out=000
		answer=${out%???}
		case ${out: -3} in
		200 | 202) held=`field held_ms`; until=$((sent + ${held:-0} * 9 / 10)); return 0 ;; # NTP may slow the clock by 10%
		000 | 502 | 503 | 504) servers=("${servers[@]:1}" "${servers[0]}"); sleep 0.2 ;; # try the next server
		*) return 1 ;;
		esac
	done
	answer="no server answered $1 in time"
	return 1
}
fail() { echo "${1:-$answer}" >&2; exit 1; }

ask /v1/sessions "{\"ttl\": $ttl}" || fail
session="\"session\": `field session`" sequence=`field sequence` token=
# Closing releases the lock or leaves the queue. If it fails, the session expires.
close() { ask /v1/sessions/close "{$session}" 10 || true; }
trap close EXIT
# Without this trap, bash would close the session while a step still runs. It closes by itself, because
# a signal can arrive during the exit trap, and exit would cut that one short.
trap 'trap - EXIT; close; exit 143' HUP INT TERM

# Requests with the same sequence keep one place in the queue. A 202 has no token: still waiting.
while [ -z "$token" ]; do
	if ask /v1/locks/reports/acquire "{$session, \"sequence\": $sequence, \"poll\": 3}"; then
		token=`field token`
	elif [[ `field reason` =~ sequence_reused|too_old ]] && ask /v1/sessions/renew "{$session}"; then
		sequence=`field sequence`
	else
		fail
	fi
done

for step in 1 2 3 4 5; do
	ask /v1/locks/reports/renew "{$session, \"token\": $token}" || fail # the lock is lost
	((`now` + step_ms < until)) || fail "the lock may be lost: the lease ends before the next step would"
	echo "step $step token $token" # pass the token to the resource you change
	sleep 0.5
done
