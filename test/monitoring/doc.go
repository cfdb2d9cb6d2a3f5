// Package monitoring tests the alert rules and the dashboard in deploy with Prometheus's own programs.
// Run it with make test SUITE=deploy.
package monitoring
