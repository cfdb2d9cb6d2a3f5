package kube

import (
	"slices"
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
		job := decode[object](t, objects[backupJob].Spec.Template)
		for _, volumes := range [][]volume{job.Spec.Volumes, objects["Pod/dlm-0-offline"].Spec.Volumes} {
			if !slices.ContainsFunc(volumes, isClaim) {
				t.Errorf("the volumes %v lack %s", volumes, claim)
			}
		}
		if !objects[backupJob].Spec.Suspend {
			t.Error("backups run while the servers are offline")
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
