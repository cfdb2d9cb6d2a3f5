# shellcheck shell=bash
# The scenario of the manual's units for dlm lock. /test/cron.md is their page.

wipe_jobs() {
	systemctl disable --now api.service report.timer report.service
	rm -f /etc/systemd/system/{api,report}.* /opt/{api,report.sh}{,.log}
	userdel app
}

# Each unit's block names its file on the first line.
install_jobs() {
	awk '/^```/ { file = "" } /^# \/etc\/systemd\// { file = $2 } file { print >file }' cron.md
	useradd --system app
	for program in /opt/api /opt/report.sh; do
		install -o app /dev/null $program.log
		# The cleanup is slow, so that a server which stops at the same time is gone before the release.
		install /dev/stdin $program <<-'PROGRAM'
			#!/bin/sh
			trap 'sleep 3; echo cleaned >>$0.log; trap - TERM; kill $$' TERM
			echo "token $DLM_TOKEN" >$0.log
			while :; do sleep 1; done
		PROGRAM
	done
	is '' sh -c 'systemd-analyze verify api.service report.service report.timer dlm-server.service 2>&1'
}

says() { # REGEXP COMMAND...
	[[ $("${@:2}") =~ $1 ]]
}

runs() { says '^token' tail -n 1 "$1.log"; }
token() { sed -n 's/^token //p' "$1.log"; }
has_another_token() { runs "$1" && [ "$(token "$1")" != "$2" ]; }

released() { # LOCK PROGRAM
	is cleaned tail -n 1 "$2.log"
	dlm history "$1" | grep "$(token "$2") .* 143 .* released"
}

stops_cleanly() { # UNIT
	systemctl stop "$1"
	is inactive systemctl is-active "$1"
}

job_units() {
	dpkg -i new/dlm-server_*.deb
	systemctl enable --now dlm-server
	install_jobs

	# While another machine has the locks, the service waits, and the timer's job is skipped.
	hold=$(dlm acquire api --ttl 1h --export)
	systemctl enable --now api
	eventually says waiting journalctl -u api
	stops_cleanly api
	(eval "$hold" && dlm release)
	dlm lock nightly --ttl 1h -- systemctl start report
	is '' cat /opt/{api,report.sh}.log

	systemctl start --no-block api report
	eventually runs /opt/api
	eventually runs /opt/report.sh
	stops_cleanly api
	released api /opt/api
	stops_cleanly report
	released nightly /opt/report.sh
	dlm revoke nightly || true # its minimum hold time may have passed

	# The service returns after it has lost its lock.
	systemctl start api
	eventually runs /opt/api
	before=$(token /opt/api)
	dlm revoke api
	eventually has_another_token /opt/api "$before"

	systemctl enable --now report.timer
	now=$(date +%s)
	date -us 'tomorrow 03:00'
	eventually runs /opt/report.sh
	date -s "@$now"

	# Both jobs run into the reboot, after which the server is empty and waits for a cluster.
	# If that holds up the boot, the timeout lets the second half run and fail.
	configure_server '[Unit]' JobTimeoutSec=10min '[Service]' ExecStart= \
		'ExecStart=/usr/bin/dlm-server --data /var/lib/dlm/empty/data --join 127.0.0.1:50051'
	systemctl disable report.timer
}

job_units_rebooted() {
	is active systemctl is-active multi-user.target
	is starting systemctl is-system-running
	eventually says 'Status: "waiting for a cluster: [^"]*dlm members bootstrap' systemctl status --full dlm-server
	says 'start +running' systemctl list-jobs dlm-server.service
	says 'start +waiting' systemctl list-jobs api.service
	cp /opt/api.log api-before-reboot.log

	dlm members bootstrap
	systemctl start dlm-server
	is 'serving on 127.0.0.1:50051' systemctl show --value -p StatusText dlm-server
	eventually runs /opt/api
	stops_cleanly api

	# The first data directory shows how the reboot ended the holds.
	configure_server
	systemctl restart dlm-server
	released api api-before-reboot
	released nightly /opt/report.sh
}
