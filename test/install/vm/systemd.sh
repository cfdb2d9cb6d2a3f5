# shellcheck shell=bash
# The scenarios of the packages and the unit. /test/old has the packages of the last release.

# Undoes all that a scenario may have done.
wipe() {
	wipe_jobs
	systemctl stop dlm.service dlm-server.service
	rpm -e --noscripts dlm-server
	dpkg --purge --force-depends dlm-server dlm-controld
	for dir in /var/lib/dlm /var/lib/private/dlm /srv/dlm; do umount $dir; done
	userdel dlm-server
	rm -rf /var/lib/{,private/}dlm /srv/dlm /etc/dlm /var/*.volume /usr/local/{bin/dlm*,lib/{systemd,sysusers.d,dlm-server}} \
		/etc/systemd/system{,.control,/*.wants}/dlm* /usr/lib/systemd/system/dlm* /usr/sbin/policy-rc.d
	truncate -s 0 /etc/fstab /etc/apt/sources.list
	systemctl daemon-reload
}

pid() { systemctl show --value -p MainPID "$1"; }

# Stores a file, and leaves a lock held.
fill() {
	dlm append journal journal.log --data kept
	dlm acquire held --ttl 1h --export >/test/hold
}

intact() {
	is kept dlm cat journal.log
	(. /test/hold && dlm renew)
}

volume() { # MOUNT-POINT
	truncate -s 600M /var/data.volume
	mkfs.ext4 -qF /var/data.volume
	mkdir -p "$1"
	echo "/var/data.volume $1 ext4 loop,nofail 0 0" >/etc/fstab
	systemctl daemon-reload
	mount "$1"
}

fresh_and_volumes() {
	apt-get install -y ./new/dlm-server_*.deb
	is inactive systemctl is-active dlm-server
	is disabled systemctl is-enabled dlm-server

	# On the default path.
	volume /var/lib/dlm
	systemctl enable --now dlm
	is enabled systemctl is-enabled dlm-server
	is dlm-server stat -c %U /var/lib/dlm/data
	fill
	systemctl disable --now dlm
	is disabled systemctl is-enabled dlm-server
	umount /var/lib/dlm

	# Without the volume, no empty cluster starts under the mount point.
	mv /var/{data,away}.volume
	fails systemctl start dlm
	is '' ls /var/lib/dlm
	mv /var/{away,data}.volume

	# On another path, bound to the default path. The files come from root.
	mkdir /srv/dlm
	printf '%s\n' '/var/data.volume /srv/dlm ext4 loop,nofail 0 0' '/srv/dlm /var/lib/dlm none bind,nofail 0 0' >/etc/fstab
	systemctl daemon-reload
	mount /srv/dlm
	chown -R root: /srv/dlm
	umount /srv/dlm
	systemctl start dlm-server
	intact
	systemctl stop dlm-server
	umount /var/lib/dlm

	# On another path, named in a drop-in.
	sed -i /bind/d /etc/fstab
	mkdir /etc/systemd/system/dlm-server.service.d
	printf '%s\n' '[Unit]' RequiresMountsFor=/srv/dlm '[Service]' ReadWritePaths=/srv/dlm ExecStart= \
		'ExecStart=/usr/bin/dlm-server --data /srv/dlm/data' >/etc/systemd/system/dlm-server.service.d/override.conf
	systemctl daemon-reload
	systemctl enable --now dlm-server
	intact

	# Reinstalling, which runs the scripts of an upgrade, leaves the server alone. Removal stops it.
	before=$(pid dlm)
	dpkg -i new/dlm-server_*.deb
	is "$before" pid dlm
	apt-get purge -y dlm-server
	fails kill -0 "$before"
	is '' find /etc/systemd /usr/lib/systemd -name 'dlm*.service'
	test -d /srv/dlm/data
}

configure_server() { # LINE...
	printf '%s\n' "$@" | install -D -m 644 /dev/stdin /etc/systemd/system/dlm-server.service.d/override.conf
	systemctl daemon-reload
}

# The unit's hardening leaves the privileges that a drop-in grants.
privileges() {
	dpkg -i new/dlm-server_*.deb
	export DLM_SERVER=127.0.0.1:443
	start="ExecStart=/usr/bin/dlm-server --data /var/lib/dlm/data --listen $DLM_SERVER"
	configure_server '[Service]' AmbientCapabilities=CAP_NET_BIND_SERVICE CPUSchedulingPolicy=rr ExecStart= "$start" \
		'ExecStartPre=+sh -c "echo 4096 >/proc/sys/net/core/somaxconn"'
	systemctl start dlm-server
	dlm lock on-a-low-port -- true
	grep ' /proc/sys ro,' "/proc/$(pid dlm)/mountinfo"

	# Root reads another user's file.
	echo 0123456789abcdef0123456789abcdef | install -D -m 600 -o nobody /dev/stdin /etc/dlm/secret
	configure_server '[Service]' User=root ExecStart= "$start --peer-secret /etc/dlm/secret"
	systemctl restart dlm-server
	dlm lock as-root -- true
}

# Leaves the data where a server with a dynamic user has it.
dynamic_user() {
	install -d -m 700 /var/lib/private
	mkdir -p /var/lib/private/dlm
	ln -s private/dlm /var/lib/dlm
}

# Starts the last release with a drop-in and an environment file. Without them, the port would differ.
# Both directories of drop-ins are one, as they are on some machines.
start_old() { # PREFIX
	mkdir -p /etc/dlm /etc/systemd/system/dlm-server.service.d
	ln -sT dlm-server.service.d /etc/systemd/system/dlm.service.d
	echo DLM_SERVER_LISTEN=127.0.0.1:50061 >/etc/dlm/env
	printf '%s\n' '[Service]' EnvironmentFile=/etc/dlm/env ExecStart= "ExecStart=$1/bin/dlm-server --data /var/lib/dlm/data" \
		>/etc/systemd/system/dlm.service.d/override.conf
	"$1/lib/dlm-server/setup"
	systemctl enable --now dlm
	export DLM_SERVER=127.0.0.1:50061
	fill
	before=$(pid dlm)
	owner=$(stat -c %u /var/lib/dlm/data)
}

undisturbed() {
	is "$before" pid dlm
	is "$before" pid dlm-server
	is active systemctl is-active dlm
	is enabled systemctl is-enabled dlm-server
}

restarts_as_new() {
	systemctl restart dlm
	fails kill -0 "$before"
	dlm status | grep -F "$(cat VERSION)"
	intact
	is "$owner" stat -c %u /var/lib/dlm/data
	before=$(pid dlm)
}

# Writes a drop-in as configuration management does, and checks that the restarted server has it.
takes_effect() { # UNIT VALUE
	mkdir -p "/etc/systemd/system/$1.service.d"
	printf '%s\n' '[Service]' "Environment=MARK=$2" >"/etc/systemd/system/$1.service.d/mark.conf"
	runs_with "MARK=$2"
}

runs_with() { # VARIABLE=VALUE
	systemctl daemon-reload
	systemctl restart dlm-server
	grep -zx "$1" "/proc/$(pid dlm-server)/environ"
}

drop_ins() {
	dpkg -i old/dlm-server_*.deb
	start_old /usr
	# Otherwise the new server raises the format of the data, and the downgrade below cannot open it.
	echo "DLM_SERVER_COMPATIBLE_WITH=$(cat old/RELEASE)" >>/etc/dlm/env
	mark=/etc/systemd/system/dlm.service.d/mark.conf
	printf '%s\n' '[Service]' Environment=MARK=before >$mark
	systemctl set-property dlm TasksMax=500
	dpkg -i new/dlm-server_*.deb
	undisturbed
	runs_with MARK=before
	takes_effect dlm old-name
	takes_effect dlm-server new-name
	is no systemctl show --value -p NeedDaemonReload dlm
	is 500 systemctl show --value -p TasksMax dlm
	systemctl set-property dlm TasksMax=600
	systemctl daemon-reload
	is 600 systemctl show --value -p TasksMax dlm

	# The editor gets the existing drop-in, and its change hides no later one.
	echo 'sed -i /^EnvironmentFile/aEnvironment=EDITED=yes "${@: -1}"' >editor
	SYSTEMD_EDITOR='bash /test/editor' script -qec 'systemctl edit dlm' /dev/null
	runs_with EDITED=yes
	sed -i /EDITED/d /etc/systemd/system/dlm.service.d/override.conf
	rm $mark
	systemctl daemon-reload
	is '' systemctl show --value -p Environment dlm

	# A downgrade keeps the link.
	dpkg -i old/dlm-server_*.deb
	takes_effect dlm downgraded
	intact
}

# From a repository, with a dynamic user's data on a volume.
upgrade_apt() {
	dynamic_user
	volume /var/lib/private/dlm
	apt-get install -y ./old/dlm-server_*.deb
	start_old /usr
	(cd new && apt-ftparchive packages . >Packages)
	echo 'deb [trusted=yes] file:/test/new ./' >/etc/apt/sources.list
	apt-get update
	apt upgrade -y
	undisturbed
	restarts_as_new
}

upgrade_dnf() {
	dnf=(dnf -y --releasever 1 --noplugins --nogpgcheck)
	rpm -q shell || rpm -i shell.rpm
	dynamic_user
	rpm -i old/dlm-server-*.rpm
	start_old /usr
	"${dnf[@]}" install new/dlm-server-*.rpm
	undisturbed
	restarts_as_new
	rpm -U --force new/dlm-server-*.rpm
	undisturbed
	test /etc/systemd/system/dlm.service.d -ef /etc/systemd/system/dlm-server.service.d
	rpm -e dlm-server
	fails kill -0 "$before"
	test ! -L /etc/systemd/system/dlm.service.d
	is '' find /etc/systemd /usr/lib/systemd -name 'dlm*.service'

	# A new installation finds the data and the settings.
	rpm -i new/dlm-server-*.rpm
	systemctl start dlm
	intact

	# The manual's move to a volume also works for a server that kept its dynamic user.
	systemctl stop dlm
	volume /srv/dlm
	mv /var/lib/dlm/data /srv/dlm
	echo '/srv/dlm /var/lib/dlm none bind,nofail 0 0' >>/etc/fstab
	systemctl daemon-reload
	systemctl start dlm
	intact
}

upgrade_tarball() {
	dynamic_user
	tar -C /usr/local --strip-components 1 -xzf old/dlm-*-linux-amd64.tar.gz
	start_old /usr/local
	tar -C /usr/local --strip-components 1 -xzf new/dlm-*-linux-amd64.tar.gz
	/usr/local/lib/dlm-server/setup
	undisturbed
	restarts_as_new
	systemctl disable dlm
	systemctl enable dlm
	undisturbed

	# Without the drop-in that keeps the old account, systemd hands the data to the new user.
	rm /etc/systemd/system/dlm-server.service.d/00-account.conf
	systemctl daemon-reload
	systemctl restart dlm
	intact
	is directory stat -c %F /var/lib/dlm
	is dlm-server stat -c %U "/proc/$(pid dlm)" # systemd 257 maps the files' owner instead of changing it
}

# Debian's package of the kernel's cluster daemon. It cannot start here, for want of its dependencies.
install_controld() {
	printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
	chmod +x /usr/sbin/policy-rc.d
	dpkg -i --force-depends /opt/dlm-controld_*.deb
}

controld_is_intact() {
	is 'dlm control daemon' systemctl show --value -p Description dlm
	is '' systemctl show --value -p DropInPaths dlm
	is enabled systemctl is-enabled dlm
	dpkg --status dlm-controld >/dev/null
	fails sh -c 'dpkg --verify dlm-controld | grep dlm.service'
}

beside_controld() {
	install_controld
	dpkg -i new/dlm-server_*.deb
	controld_is_intact
	is disabled systemctl is-enabled dlm-server
	systemctl enable --now dlm-server
	fill
	dpkg --purge dlm-server
	controld_is_intact
}

upgrade_dpkg() {
	dpkg -i old/dlm-server_*.deb
	start_old /usr
	dpkg -i new/dlm-server_*.deb
	undisturbed
	is '' dpkg --verify dlm-server
}

upgrade_dpkg_rebooted() {
	export DLM_SERVER=127.0.0.1:50061
	eventually is active systemctl is-active dlm
	dlm status | grep -F "$(cat VERSION)"
	intact

	# The distribution's daemon arrives later, and gets its name.
	before=$(pid dlm)
	install_controld
	controld_is_intact
	is "$before" pid dlm-server
	systemctl restart dlm-server
	intact
}
