# shellcheck shell=bash
# The scenario of the Compose file. Nothing can be pulled, so the host has built the image, and
# Debian's busybox stands in for the image of that name.

load_images() {
	systemctl start docker
	docker load -i image.tar
	is "$(cat VERSION)" docker inspect -f '{{index .Config.Labels "org.opencontainers.image.version"}}' localhost/dlm:test
	for service in $(docker compose config --services); do
		docker tag localhost/dlm:test "dlm-$service"
	done
	mkdir -p busybox/bin
	cp /bin/busybox busybox/bin
	chroot busybox /bin/busybox --install /bin
	tar -C busybox -c . | docker import -c 'ENV PATH=/bin' - busybox:1.37
}

compose() {
	# Under emulation, three health checks every 5 s would take much of the CPU.
	{
		echo services:
		printf '  %s: {healthcheck: {interval: 15s, start_interval: 15s, timeout: 2m, start_period: 10m}}\n' dlm{1,2,3}
	} >slow.yaml
	export COMPOSE_FILE=/test/deploy/compose.yaml:/test/slow.yaml COMPOSE_PROGRESS=plain
	export DLM_SERVER=127.0.0.1:50051,127.0.0.1:50061,127.0.0.1:50071
	dpkg-deb -x new/dlm-server_*.deb unpacked
	PATH=$PATH:/test/unpacked/usr/bin
	trap 'docker compose logs --tail 8; docker compose kill' EXIT
	load_images

	docker compose up --wait
	dlm members | is 3 grep -cE 'leader|voter'
	dlm append journal journal.log --data kept
	docker compose up --wait
	is kept docker compose run --rm -T cli cat journal.log

	# One volume is lost, and so is the secret.
	docker compose down
	docker volume rm dlm_dlm1 dlm_secret
	docker compose up --wait
	dlm members --wait 2m --voters 3
	is kept dlm cat journal.log

	# Two are lost: there is no quorum, and no empty cluster either.
	docker compose down
	docker volume rm dlm_dlm1 dlm_dlm2
	fails docker compose up --wait --wait-timeout 45
	docker compose logs bootstrap | fails grep bootstrapped
	fails dlm lock job --connect-timeout 10s --wait 10s -- true

	# All are removed: a new cluster.
	docker compose down -v
	other=(docker compose)
	[ ! -e docker-compose ] || other=(./docker-compose)
	"${other[@]}" up --wait
	"${other[@]}" up --wait
	dlm lock job -- true
	fails dlm cat journal.log
}
