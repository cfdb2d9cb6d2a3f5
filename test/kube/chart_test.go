package kube

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var enabled = flag.Bool("chart", false, "test the Helm chart; needs helm, and the programs in bin/")

const (
	chart      = "../../deploy/helm/dlm"
	withTLS    = "tls.serverSecret=server,tls.adminSecret=admin"
	monitoring = "monitoring.podMonitor.enabled=true,monitoring.prometheusRule.enabled=true,monitoring.dashboard.enabled=true"
	everything = withTLS + "," + monitoring + ",scaleGuard.enabled=true,antiAffinity=required,webNames={locks.example}," +
		"extraArgs={--lock-timeout=1m},extraEnv[0].name=GOGC,extraEnv[0].value=off,imagePullSecrets[0].name=pull," +
		"nodeSelector.disk=ssd,tolerations[0].operator=Exists,priorityClassName=high,podLabels.a=b,podAnnotations.a=b," +
		"persistence.storageClass=ssd,service.annotations.a=b,logLevel=debug,logFormat=text," +
		"serviceAccount.name=locks,networkPolicy.enabled=true,networkPolicy.monitoring[0].podSelector.matchLabels.app=prometheus"
)

func needHelm(t *testing.T) {
	t.Helper()
	if !*enabled {
		t.Skip("run by 'make test SUITE=chart'")
	}
	if _, err := exec.LookPath("helm"); err != nil {
		t.Fatal("helm is not in PATH; install it from https://helm.sh or as conda-forge's kubernetes-helm")
	}
	t.Parallel()
}

// helm allows values without TLS.
func helm(args ...string) ([]byte, error) { return bareHelm(append(args, "--set=insecure=true")...) }

// bareHelm runs without a cluster, whatever the developer's kubeconfig says.
func bareHelm(args ...string) ([]byte, error) {
	cmd := exec.Command("helm", args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return out, nil
}

// object has the fields that the tests look at, of all kinds.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Namespace   string
		Annotations map[string]string
	}
	Data map[string]string
	Spec struct {
		Replicas int
		Ingress  yaml.Node
		Template yaml.Node
		Groups   []struct {
			Rules []struct{ Alert, Expr string }
		}

		Volumes     []volume
		Suspend     *bool
		JobTemplate *object `yaml:"jobTemplate"`
	}
}

type volume struct {
	Claim map[string]string `yaml:"persistentVolumeClaim"`
}

// render returns the objects of a release "dlm" in the namespace "locks", by "Kind/name". The name
// of a Job is given without its hash.
func render(t *testing.T, values string, flags ...string) map[string]object {
	t.Helper()
	return renderChart(t, chart, values, flags...)
}

// renderInstall returns the objects that `helm install` creates in an empty namespace. Its copy of the
// chart takes the failed lookups for those of a reachable cluster.
func renderInstall(t *testing.T, values string) map[string]object {
	t.Helper()
	dir := copyChart(t)
	helpers := filepath.Join(dir, "templates/_helpers.tpl")
	text, err := os.ReadFile(helpers)
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.ReplaceAll(text, []byte(`(lookup "v1" "ConfigMap" "default" "kube-root-ca.crt")`), []byte("true"))
	if err := os.WriteFile(helpers, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return renderChart(t, dir, values)
}

func copyChart(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "dlm")
	if err := os.CopyFS(dir, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func renderChart(t *testing.T, dir, values string, flags ...string) map[string]object {
	t.Helper()
	out, err := helm(append([]string{"template", "dlm", dir, "--namespace=locks", "--kube-version=1.34.0", "--set=" + values}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	objects := map[string]object{}
	for d := yaml.NewDecoder(bytes.NewReader(out)); ; {
		var o object
		if err := d.Decode(&o); errors.Is(err, io.EOF) {
			return objects
		} else if err != nil {
			t.Fatal(err)
		}
		if job := o.Spec.JobTemplate; job != nil {
			o.Spec.Template = job.Spec.Template
		}
		objects[o.Kind+"/"+jobHash.ReplaceAllString(o.Metadata.Name, "")] = o
	}
}

var jobHash = regexp.MustCompile(`-[0-9a-f]{8}$`)

func decode[T any](t *testing.T, n yaml.Node) (v T) {
	t.Helper()
	if err := n.Decode(&v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestLint(t *testing.T) {
	needHelm(t)
	for _, values := range []string{"", everything, withBackups, "offline=test-release-dlm-0"} {
		if _, err := helm("lint", "--strict", "--kube-version=1.34.0", chart, "--set="+values); err != nil {
			t.Error(err)
		}
	}
}

func TestObjects(t *testing.T) {
	needHelm(t)
	const secret = "Secret/dlm-peer"
	always := []string{"StatefulSet/dlm", "Service/dlm", "Service/dlm-peers", "PodDisruptionBudget/dlm"}
	for _, c := range []struct {
		values      string
		flags, want []string
	}{
		{"", nil, []string{secret}},
		{"", []string{"--is-upgrade"}, []string{secret, "Job/dlm-shrink"}},
		{"replicas=1", nil, []string{secret}},
		{withBackups, nil, []string{secret, backupJob, "PersistentVolumeClaim/dlm-backups"}},
		{"peerSecret.existingSecret=mine", nil, nil},
		{"offline=dlm-1", nil, []string{secret, "Pod/dlm-1-offline", "ConfigMap/dlm-created"}},
		{everything, nil, []string{
			secret, "NetworkPolicy/dlm", "PodMonitor/dlm", "PrometheusRule/dlm", "ConfigMap/dlm-dashboard",
			"ValidatingAdmissionPolicy/dlm.locks.scale-guard", "ValidatingAdmissionPolicyBinding/dlm.locks.scale-guard",
		}},
	} {
		var got []string
		for name, o := range render(t, c.values, c.flags...) {
			got = append(got, name)
			// kubectl would run a Job that is meant for a rollback at once.
			if hook := o.Metadata.Annotations["helm.sh/hook"]; hook != "" && !strings.Contains(hook, "pre-upgrade") {
				t.Errorf("%s is a %s hook", name, hook)
			}
			if o.Metadata.Namespace != "locks" && !strings.HasPrefix(o.Kind, "ValidatingAdmission") {
				t.Errorf("kubectl would apply %s to its current namespace", name)
			}
			if o.Kind == "StatefulSet" && (o.Spec.Replicas == 0) != strings.Contains(c.values, "offline") {
				t.Errorf("%q gives %d replicas", c.values, o.Spec.Replicas)
			}
		}
		slices.Sort(got)
		if want := slices.Sorted(slices.Values(slices.Concat(always, c.want))); !slices.Equal(got, want) {
			t.Errorf("%q %s:\ngot  %s\nwant %s", c.values, c.flags, got, want)
		}
	}
}

// TestObjects shows that a render without a cluster has none of these.
func TestInstallBootstraps(t *testing.T) {
	needHelm(t)
	const job = "Job/dlm-bootstrap"
	rbac := []string{"Role/dlm", "RoleBinding/dlm", "ServiceAccount/dlm-bootstrap"}
	all := append([]string{job}, rbac...)
	for values, want := range map[string][]string{
		"":                        all,
		"rbac.create=false":       {job},
		"offline=dlm-1":           rbac,
		"bootstrap.enabled=false": nil,
	} {
		objects := renderInstall(t, values)
		for _, name := range all {
			if _, has := objects[name]; has != slices.Contains(want, name) {
				t.Errorf("%q: has %s: %t", values, name, has)
			}
		}
	}
}

func serverEnv(t *testing.T, objects map[string]object) map[string]string {
	t.Helper()
	env := map[string]string{}
	for _, v := range decode[pod](t, objects["StatefulSet/dlm"].Spec.Template).Spec.Containers[0].Env {
		env[v.Name] = v.Value
	}
	return env
}

func TestMetricsLeaveThePodOnlyOnRequest(t *testing.T) {
	needHelm(t)
	const scraper = "networkPolicy.monitoring[0].podSelector.matchLabels.app=prometheus"
	for values, exposed := range map[string]bool{
		"":                                      false,
		withTLS:                                 false,
		"networkPolicy.enabled=true":            false,
		scraper:                                 false, // no policy would keep the others out
		"networkPolicy.enabled=true," + scraper: true,
		"monitoring.podMonitor.enabled=true":    true,
		"monitoring.exposeMetrics=true":         true,
	} {
		if local := serverEnv(t, render(t, values))["DLM_SERVER_LOCAL_METRICS"] == "true"; local == exposed {
			t.Errorf("%q: the metrics are local: %t", values, local)
		}
	}
}

func TestImage(t *testing.T) {
	needHelm(t)
	version, err := os.ReadFile("../../cmd/internal/origin/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	digest := "sha256:" + strings.Repeat("0", 64)
	for values, want := range map[string]string{
		"":                       "dlm:" + strings.TrimSpace(string(version)),
		"image.tag=mine":         "dlm:mine",
		"image.digest=" + digest: "dlm@" + digest,
	} {
		for name, o := range renderInstall(t, withBackups+","+values) {
			if o.Spec.Template.IsZero() {
				continue
			}
			if got := decode[pod](t, o.Spec.Template).Spec.Containers[0].Image; got != want {
				t.Errorf("%q: %s runs %s, want %s", values, name, got, want)
			}
		}
	}
}

func TestScalingRestartsNoPod(t *testing.T) {
	needHelm(t)
	template := func(replicas string) any {
		return decode[any](t, render(t, everything+",replicas="+replicas)["StatefulSet/dlm"].Spec.Template)
	}
	if one, five := template("1"), template("5"); one == nil || !reflect.DeepEqual(one, five) {
		t.Errorf("the pod template depends on the replicas:\n%v\n%v", one, five)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	needHelm(t)
	for values, want := range map[string]string{
		"replicas=0":                             "replicas",
		"replicas=three":                         "replicas",
		"replicaCount=5":                         "replicaCount",
		"bootstrap.enable=false":                 "enable",
		"persistence.size=8":                     "size",
		"backup.keep=0":                          "keep",
		"backup.size=8":                          "size",
		"backup.schedule=hourly":                 "schedule",
		"logLevel=verbose":                       "logLevel",
		"webNames={https://locks.example}":       "webNames",
		"tls.serverSecret=server":                "set both",
		"offline=true":                           "offline",
		"offline=other-0":                        "must name a pod",
		"extraArgs={--join=}":                    "sets that flag itself",
		"extraArgs={--insecure}":                 "sets that flag itself",
		"extraArgs={--operator=me}":              "sets that flag itself",
		"fullnameOverride=Locks":                 "must start with a letter",
		"monitoring.prometheusRule.enabled=true": "needs monitoring.podMonitor",
	} {
		_, err := helm("template", "dlm", chart, "--kube-version=1.34.0", "--set="+values)
		if _, said, _ := strings.Cut(fmt.Sprint(err), "\n"); !strings.Contains(said, want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestMonitoring(t *testing.T) {
	needHelm(t)
	objects := render(t, monitoring)
	selector := regexp.MustCompile(`\b(dlm_\w+|process_\w+|up)\b(\{[^}]*\})?`)
	groups := objects["PrometheusRule/dlm"].Spec.Groups
	if len(groups) == 0 {
		t.Error("there are no rules")
	}
	groups = append(groups, render(t, monitoring+","+withBackups)["PrometheusRule/dlm"].Spec.Groups...)
	for _, group := range groups {
		for _, rule := range group.Rules {
			selectors := selector.FindAllStringSubmatch(rule.Expr, -1)
			unscoped := func(s []string) bool { return !strings.HasPrefix(s[2], `{job="dlm",namespace="locks"`) }
			if len(selectors) == 0 || slices.ContainsFunc(selectors, unscoped) || strings.Contains(rule.Expr, "}{") {
				t.Errorf("%s is not restricted to the release: %s", rule.Alert, rule.Expr)
			}
		}
	}
	want, err := os.ReadFile(chart + "/files/dashboard.json")
	if err != nil || objects["ConfigMap/dlm-dashboard"].Data["dlm.json"] != string(want) {
		t.Errorf("the ConfigMap differs from the dashboard (%v)", err)
	}
}

// A chart can only embed files inside its own directory.
func TestCopiesAreCurrent(t *testing.T) {
	for _, name := range []string{"alerts.yml", "dashboard.json"} {
		original, err := os.ReadFile("../../deploy/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if copied, err := os.ReadFile(chart + "/files/" + name); err != nil || !bytes.Equal(copied, original) {
			t.Errorf("run 'cp deploy/%s deploy/helm/dlm/files/'", name)
		}
	}
}
