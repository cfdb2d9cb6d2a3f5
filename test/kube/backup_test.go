package kube

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	withBackups = "backup.enabled=true"
	backupJob   = "CronJob/dlm-backup"
)

func TestBackupClaim(t *testing.T) {
	needHelm(t)
	for existing, claim := range map[string]string{"": "dlm-backups", "mine": "mine"} {
		objects := render(t, withBackups+",offline=dlm-0,backup.existingClaim="+existing)
		created, ok := objects["PersistentVolumeClaim/"+claim]
		if ok != (existing == "") {
			t.Errorf("the claim %s is rendered: %v", claim, ok)
		}
		// Argo CD would run a hook in each sync.
		if a := created.Metadata.Annotations; ok && (a["helm.sh/resource-policy"] != "keep" || a["helm.sh/hook"] != "") {
			t.Errorf("the claim could be deleted: %v", a)
		}
		isClaim := func(v volume) bool { return v.Claim["claimName"] == claim }
		online := render(t, withBackups+",backup.existingClaim="+existing)
		job := decode[object](t, online[backupJob].Spec.Template)
		for _, volumes := range [][]volume{job.Spec.Volumes, objects["Pod/dlm-0-offline"].Spec.Volumes} {
			if !slices.ContainsFunc(volumes, isClaim) {
				t.Errorf("the volumes %v lack %s", volumes, claim)
			}
		}
		if online[backupJob].Spec.Suspend != nil {
			t.Error("an upgrade would conflict with the operator's pause")
		}
		if _, ok := objects[backupJob]; ok {
			t.Error("backups run while the servers are offline")
		}
	}
}

func TestBackupPlacement(t *testing.T) {
	needHelm(t)
	const (
		inherited = `"nodeSelector":{"a":"b"},"priorityClassName":"high","tolerations":[{"key":"a"}]`
		own       = `"affinity":{"podAffinity":{}},"nodeSelector":{"c":"d"},"priorityClassName":"low",` +
			`"tolerations":[{"key":"c"}],"topologySpreadConstraints":[{"maxSkew":2}]`
		servers = `"affinity":{"nodeAffinity":{}},` + inherited + `,"topologySpreadConstraints":[{"maxSkew":1}]`
	)
	placement := func(o object) string {
		spec := decode[struct{ Spec map[string]any }](t, o.Spec.Template).Spec
		maps.DeleteFunc(spec, func(key string, value any) bool { return value == nil || !strings.Contains(own, key) })
		text, _ := json.Marshal(spec)
		return string(text)
	}
	for values, want := range map[string]string{
		"":  inherited,
		own: own,
		`"nodeSelector":{},"priorityClassName":"","tolerations":[]`: "",
	} {
		objects := render(t, withBackups, `--set-json={`+servers+`,"backup":{`+values+`}}`)
		if got := placement(objects[backupJob]); got != "{"+want+"}" {
			t.Errorf("with {%s}, the backup has %s, want {%s}", values, got, want)
		}
		if got := placement(objects["StatefulSet/dlm"]); got != "{"+servers+"}" {
			t.Errorf("with {%s}, the servers have %s", values, got)
		}
	}
}

func TestNetworkPolicyAdmitsBackups(t *testing.T) {
	needHelm(t)
	type rule struct {
		From []struct {
			Pods map[string]map[string]string `yaml:"podSelector"`
		}
	}
	objects := render(t, withBackups+",networkPolicy.enabled=true,networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8")
	admitted := decode[[]rule](t, objects["NetworkPolicy/dlm"].Spec.Ingress)[0].From[0].Pods["matchLabels"]
	if len(admitted) == 0 {
		t.Fatal("the policy selects no pods")
	}
	labels := decode[pod](t, objects[backupJob].Spec.Template).Metadata.Labels
	for key, want := range admitted {
		if labels[key] != want {
			t.Errorf("the backup's labels %v lack %s=%s", labels, key, want)
		}
	}
}
