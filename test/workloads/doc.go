// Package workloads tests docs/workloads.md with real programs on loopback: `make test SUITE=oidc`.
//
// Every client takes locks with the tokens of a real Kubernetes API server. The scripts of the
// manual's CI jobs run against a mock issuer. The manual's pod is a scenario of test/kube.
package workloads
