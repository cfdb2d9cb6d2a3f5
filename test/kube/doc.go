// Package kube tests the Helm chart in deploy/helm/dlm.
//
// `make test SUITE=chart` runs this package's tests, which need only helm. `make test SUITE=kube` runs the chart
// on a real Kubernetes:
//
//	sandbox     a one-node Kubernetes that is isolated from the host
//	scenarios   the procedures of docs/kubernetes.md, failures, and what must hold after each
//	scenario    runs one of them, and has their functions
//	steps       runs several at once
//	holder      the application that holds a lock meanwhile
package kube
