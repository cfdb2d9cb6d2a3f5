package kube

import (
	"maps"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// pod has the fields of a pod template that the tests look at.
type pod struct {
	Metadata struct{ Labels, Annotations map[string]string }
	Spec     struct {
		ServiceAccountName string         `yaml:"serviceAccountName"`
		MountsToken        *bool          `yaml:"automountServiceAccountToken"`
		SecurityContext    map[string]any `yaml:"securityContext"`
		Containers         []struct {
			Image         string
			Command, Args []string
			Env           []struct{ Name, Value string }
		}
		Volumes []struct{ Projected struct{ Sources []any } }
	}
}

func TestAllPodsTakeTheSettings(t *testing.T) {
	needHelm(t)
	objects := renderInstall(t, everything+",platformAssignsIDs=true,"+withBackups)
	for _, name := range []string{"StatefulSet/dlm", "Job/dlm-bootstrap", "Job/dlm-rollback", backupJob} {
		p := decode[pod](t, objects[name].Spec.Template)
		if p.Metadata.Labels["a"] != "b" || p.Metadata.Annotations["a"] != "b" {
			t.Errorf("%s has the metadata %v", name, p.Metadata)
		}
		context := p.Spec.SecurityContext
		for _, id := range []string{"runAsUser", "runAsGroup", "fsGroup"} {
			if _, fixed := context[id]; fixed || context["runAsNonRoot"] != true {
				t.Errorf("%s has the security context %v", name, context)
			}
		}
		// A copy of the pod in another namespace must not reach the original.
		if text, _ := yaml.Marshal(p.Spec.Containers); strings.Contains(string(text), ".locks") {
			t.Errorf("%s has the namespace in an address:\n%s", name, text)
		}
	}
}

func TestOnlyTheBootstrapJobHasAToken(t *testing.T) {
	needHelm(t)
	for values, accounts := range map[string]struct{ bootstrap, others string }{
		"":                          {"dlm-bootstrap", "default"},
		"serviceAccount.name=locks": {"dlm-bootstrap", "locks"},
		"serviceAccount.name=locks,rbac.create=false": {"locks", "locks"},
	} {
		objects := renderInstall(t, values)
		check := func(name, account string, token bool) {
			spec := decode[pod](t, objects[name].Spec.Template).Spec
			if spec.ServiceAccountName != account {
				t.Errorf("%q: %s has the account %q, want %q", values, name, spec.ServiceAccountName, account)
			}
			if spec.MountsToken == nil || *spec.MountsToken != token {
				t.Errorf("%q: %s lacks automountServiceAccountToken: %v", values, name, token)
			}
		}
		check("Job/dlm-bootstrap", accounts.bootstrap, true)
		check("Job/dlm-rollback", accounts.others, false)
		check("StatefulSet/dlm", accounts.others, false)
	}
}

func TestFullnameOverride(t *testing.T) {
	needHelm(t)
	const values = everything + ",fullnameOverride=mutex"
	objects := render(t, values, "--is-upgrade")
	maps.Copy(objects, renderInstall(t, values))
	for name, o := range objects {
		if !strings.HasPrefix(o.Metadata.Name, "mutex") {
			t.Errorf("%s ignores fullnameOverride", name)
		}
	}
}

func TestNetworkPolicy(t *testing.T) {
	needHelm(t)
	const members = "{podSelector: {matchLabels: {app.kubernetes.io/name: dlm, app.kubernetes.io/instance: dlm}}}"
	for values, text := range map[string]string{
		"": "[{ports: [{port: dlm}], from: [" + members + ", {podSelector: {}}]}]",
		"networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8,networkPolicy.monitoring[0].ipBlock.cidr=10.1.0.0/16": "" +
			"[{ports: [{port: dlm}], from: [" + members + ", {ipBlock: {cidr: 10.0.0.0/8}}]}," +
			" {ports: [{port: admin}], from: [{ipBlock: {cidr: 10.1.0.0/16}}]}]",
	} {
		var want any
		if err := yaml.Unmarshal([]byte(text), &want); err != nil {
			t.Fatal(err)
		}
		policy := render(t, "networkPolicy.enabled=true,"+values)["NetworkPolicy/dlm"]
		if got := decode[any](t, policy.Spec.Ingress); !reflect.DeepEqual(got, want) {
			t.Errorf("%q:\ngot  %v\nwant %v", values, got, want)
		}
	}
}

// Argo CD and `kubectl apply` render again and again.
func TestRendersWithoutLookup(t *testing.T) {
	needHelm(t)
	const own = "peerSecret.existingSecret=mine"
	first, second := render(t, own), render(t, own)
	if !reflect.DeepEqual(first, second) {
		t.Error("two renders differ")
	}
}

// An upgrade after a failed installation cannot change the Job's template.
func TestBootstrapJobIsNamedByItsTemplate(t *testing.T) {
	needHelm(t)
	job := renderInstall(t, "")["Job/dlm-bootstrap"].Metadata.Name
	if job == renderInstall(t, "image.tag=other")["Job/dlm-bootstrap"].Metadata.Name {
		t.Errorf("the Job %s keeps its name with another image", job)
	}
}
