package admission

import (
	"fmt"
	"strconv"
	"strings"
)

type statefulSet struct{ name, namespace string }

// podAt returns the pod at an address of the form SET-ORDINAL.SERVICE.NAMESPACE.svc[.DOMAIN]:PORT.
// For any other address the set is zero.
func podAt(address string) (set statefulSet, ordinal int) {
	host, _, _ := strings.Cut(address, ":")
	labels := strings.Split(host, ".")
	if len(labels) < 4 || labels[3] != "svc" {
		return statefulSet{}, 0
	}
	dash := strings.LastIndex(labels[0], "-")
	ordinal, err := strconv.Atoi(labels[0][dash+1:])
	if dash < 0 || err != nil {
		return statefulSet{}, 0
	}
	return statefulSet{name: labels[0][:dash], namespace: labels[2]}, ordinal
}

// undoScaleDown returns a further sentence of advice if this member is a pod of a StatefulSet whose
// highest-numbered voter, and every pod above it, is unreachable, and otherwise "". Nobody can start
// such a pod except by scaling up. The addresses tell all that is needed, so servers do not use the
// Kubernetes API.
func (s Survey) undoScaleDown() string {
	var own statefulSet
	for _, m := range s.Members {
		if m.Member == s.Self.GetMember() {
			own, _ = podAt(m.Address)
		}
	}
	if own == (statefulSet{}) {
		return ""
	}
	var replicas, voting, answering int // one more than the highest ordinal of each kind
	for _, m := range s.Members {
		set, ordinal := podAt(m.Address)
		if set != own {
			continue
		}
		replicas = max(replicas, ordinal+1)
		if m.Votes {
			voting = max(voting, ordinal+1)
		}
		if m.Condition != Unreachable {
			answering = max(answering, ordinal+1)
		}
	}
	if answering >= voting {
		return ""
	}
	return fmt.Sprintf(". If the StatefulSet was scaled down, undo that with "+
		"'kubectl -n %s scale statefulset %s --replicas %d'. "+
		"Before you scale down again, name the pods that stay, as in 'dlm members keep %[2]s-0'",
		own.namespace, own.name, replicas)
}
