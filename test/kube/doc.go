// Package kube tests the Helm chart in deploy/helm/dlm.
//
// `make charttest` runs this package's tests, which need only helm. `make kubetest` runs the chart
// on a real Kubernetes:
//
//	sandbox   a one-node Kubernetes that is isolated from the host
//	steps     the procedures of docs/kubernetes.md, and what must hold after each
//	holder    the application that holds a lock meanwhile
package kube
