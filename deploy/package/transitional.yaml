# An empty .deb, through which `apt upgrade` gets from the package dlm to dlm-server.
name: dlm
arch: all
version: ${VERSION}
release: ${RELEASE}
version_schema: none
section: oldlibs # apt then keeps dlm-server when this package is removed
maintainer: dlm <dlm@localhost>
description: |-
  Transitional package for dlm-server
  It can be removed after the upgrade.
depends: [dlm-server]
