#!/usr/bin/env bash
# Runs five steps of work under a lock, using the HTTP API.
now() { read -r up _ </proc/uptime; echo $((10#${up/./} * 10)); } # milliseconds, from a monotonic clock

ask() { # PATH JSON [UNTIL]
	local sent code
	while sent=$(now); [ -z "${3-}" ] || [ "$sent" -lt "$3" ]; do
		code=$(curl -s -o "$answer" -w '%{http_code}' ${3:+--max-time $((($3 - sent) / 1000 + 1))} \
			-H 'Content-Type: application/json' -d "$2" "http://${DLM_SERVER:-127.0.0.1:50051}/v1/locks/reports/$1")
		case $code in
		200) until=$((sent + $(field held_ms) * 9 / 10)); return ;; # NTP may slow this clock by up to 10%
		000 | 503) sleep 0.2 ;; # the server is unavailable: retry
		*) cat "$answer" >&2 # the lock is lost; release it for the next holder
			[ "$1" != renew ] || (ask release "$2" "$3") 2>/dev/null
			exit 1 ;;
		esac
	done
	echo "the lock may be lost: no answer in time" >&2; exit 1
}
field() { grep -o "\"$1\":[^,}]*" "$answer" | cut -d: -f2 | grep . || echo 0; }

answer=$(mktemp) && trap 'rm -f "$answer"' EXIT
ask acquire '{"ttl": 30}'
until= mine="{\"session\": $(field session), \"token\": $(field token)}"
for step in 1 2 3 4 5; do
	ask renew "$mine" "$until" # renew at least every third of the TTL
	echo "step $step token $(field token)" # pass the token to the resource you change
	sleep 0.5
done
ask release "$mine"
