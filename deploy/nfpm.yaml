# The nfpm configuration for scripts/package. The packages contain what `make install` installs.
name: dlm
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
maintainer: dlm <dlm@localhost>
description: |-
  Distributed lock manager
  A Raft-replicated lock server with leases and fencing tokens, and the dlm
  command, which runs jobs under its locks.
contents:
  - src: bin/package/root/usr
    dst: /usr
    type: tree
scripts:
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove
