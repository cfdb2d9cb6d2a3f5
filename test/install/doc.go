// Package install is a test: what users install works where there is no checkout.
// The scripts in vm test the packages and the Compose file under a real systemd and Docker: make test SUITE=vm.
package install
