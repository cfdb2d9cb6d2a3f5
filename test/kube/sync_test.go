package kube

import (
	"slices"
	"strings"
	"testing"
)

// asArgoCD is one of the flags with which Argo CD passes the cluster's kinds to `helm template`.
const asArgoCD = "--api-versions=apps/v1/StatefulSet"

const syncJob = "Job/dlm-sync"

func TestOnlyArgoCDGetsTheSyncHook(t *testing.T) {
	needHelm(t)
	for _, c := range []struct {
		values, flags string
		want          bool
	}{
		{"", asArgoCD, true},
		{"", "", false},
		{"", "--api-versions=monitoring.coreos.com/v1", false},
		{"", asArgoCD + " --is-upgrade", false}, // that render has the Job dlm-shrink
		{"syncHook=always", "", true},
		{"syncHook=never", asArgoCD, false},
		{"syncHook=null", asArgoCD, true}, // --reuse-values may lack it
		{"offline=dlm-0", asArgoCD, false},
	} {
		job, got := render(t, c.values, strings.Fields(c.flags)...)[syncJob]
		if got != c.want {
			t.Errorf("%q %s renders the hook: %t", c.values, c.flags, got)
		}
		if phase := job.Metadata.Annotations["argocd.argoproj.io/hook"]; got && phase != "PreSync" {
			t.Errorf("%q %s: the hook's phase is %q", c.values, c.flags, phase)
		}
	}
}

// The hook's pod must start before the first sync has created anything.
func TestSyncHookNeedsNoOtherObject(t *testing.T) {
	needHelm(t)
	template := render(t, withTLS, asArgoCD)[syncJob].Spec.Template
	spec := decode[pod](t, template).Spec
	if spec.ServiceAccountName != "default" || spec.MountsToken == nil || *spec.MountsToken {
		t.Errorf("it has the account %q, or a token", spec.ServiceAccountName)
	}
	type volume struct{ Secret struct{ Optional bool } }
	volumes := decode[struct{ Spec struct{ Volumes []volume } }](t, template).Spec.Volumes
	if len(volumes) == 0 || slices.ContainsFunc(volumes, func(v volume) bool { return !v.Secret.Optional }) {
		t.Errorf("its volumes are %+v, want only an optional certificate", volumes)
	}
}
