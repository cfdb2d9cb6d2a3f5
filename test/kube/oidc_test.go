package kube

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const (
	withAccounts = withTLS + ",oidc.serviceAccounts=true"
	anIssuer     = "oidc.issuers[0].name=ci,oidc.issuers[0].url=https://ci.example"
	withIssuer   = withTLS + ",oidc.audience=locks.example," + anIssuer
)

func TestIssuers(t *testing.T) {
	needHelm(t)
	const (
		accountFlags = "issuer=k8s=https://kubernetes.default.svc ca=k8s=/etc/dlm/oidc/k8s.crt token-file=k8s=/etc/dlm/oidc/k8s.token"
		accountFiles = "{serviceAccountToken: {path: k8s.token, expirationSeconds: 3600}}, " +
			"{configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: k8s.crt}]}}"
	)
	for values, want := range map[string]struct{ flags, files string }{
		withTLS:      {},
		withAccounts: {"audience=dlm.$(OWN_NAMESPACE).svc " + accountFlags, "[" + accountFiles + "]"},
		withIssuer:   {"audience=locks.example issuer=ci=https://ci.example", ""},
		withIssuer + ",oidc.serviceAccounts=true,oidc.issuers[0].caConfigMap=roots": {
			"audience=locks.example " + accountFlags + " issuer=ci=https://ci.example ca=ci=/etc/dlm/oidc/ci.crt",
			"[" + accountFiles + ", {configMap: {name: roots, items: [{key: ca.crt, path: ci.crt}]}}]",
		},
		withAccounts + "," + anIssuer + ",oidc.issuers[0].audiences={a,b}": {
			"audience=dlm.$(OWN_NAMESPACE).svc " + accountFlags + " issuer=ci=https://ci.example issuer-audience=ci=a issuer-audience=ci=b",
			"[" + accountFiles + "]",
		},
		withAccounts + ",oidc.serviceAccountAudiences={a,b}": {
			accountFlags + " issuer-audience=k8s=a issuer-audience=k8s=b", "[" + accountFiles + "]",
		},
		withAccounts + ",oidc.serviceAccountIssuer=https://public.example/id/1": {
			"audience=dlm.$(OWN_NAMESPACE).svc issuer=k8s=https://public.example/id/1", "",
		},
		withIssuer + ",oidc.issuers[0].tokenSecret=west": {
			"audience=locks.example issuer=ci=https://ci.example token-file=ci=/etc/dlm/oidc/ci.token",
			"[{secret: {name: west, items: [{key: token, path: ci.token}]}}]",
		},
	} {
		spec := decode[pod](t, render(t, values)["StatefulSet/dlm"].Spec.Template).Spec
		var flags []string
		for _, arg := range spec.Containers[0].Args {
			if flag, ok := strings.CutPrefix(arg, "--oidc-"); ok {
				flags = append(flags, flag)
			}
		}
		if !slices.Equal(flags, strings.Fields(want.flags)) {
			t.Errorf("%s:\ngot  %s\nwant %s", values, flags, want.flags)
		}
		var files, wantFiles []any
		for _, volume := range spec.Volumes {
			files = append(files, volume.Projected.Sources...)
		}
		if err := yaml.Unmarshal([]byte(want.files), &wantFiles); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(files, wantFiles) {
			t.Errorf("%s:\ngot  %v\nwant %v", values, files, wantFiles)
		}
	}
}

// The switch adds no RBAC object, gives the Jobs no token, and opens no port.
func TestServiceAccountsChangeOnlyTheServers(t *testing.T) {
	needHelm(t)
	others := func(on bool) []string {
		values := fmt.Sprintf("--set=%s,peerSecret.existingSecret=mine,oidc.serviceAccounts=%t", everything, on)
		out, err := helm("template", "dlm", chart, "--kube-version=1.34.0", "--is-upgrade", values)
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(strings.Split(string(out), "\n---\n"), func(object string) bool {
			return strings.Contains(object, "\nkind: StatefulSet\n")
		})
	}
	if off, on := others(false), others(true); len(off) == 0 || !slices.Equal(off, on) {
		t.Errorf("without the switch:\n%s\nwith it:\n%s", off, on)
	}
}

func TestMistakesInIssuersAreRefused(t *testing.T) {
	needHelm(t)
	for _, c := range []struct{ values, want string }{
		{"oidc.serviceAccounts=true", "needs TLS"},
		{"oidc.audience=locks.example," + anIssuer, "needs TLS"},
		{withTLS + ",oidc.serviceAccount=true", "serviceAccount"},
		{withTLS + "," + anIssuer, "needs oidc.audience"},
		{withAccounts + "," + anIssuer, "needs oidc.audience"},
		{withIssuer + ",oidc.issuers[0].audiences={a}", "applies to no issuer"},
		{withAccounts + `,oidc.serviceAccountAudiences[0]=a\,ci=b`, "serviceAccountAudiences"},
		{withAccounts + ",oidc.serviceAccountIssuer=http://public.example", "serviceAccountIssuer"},
		{withTLS + ",oidc.serviceAccountIssuer=https://public.example", "need oidc.serviceAccounts"},
		{withIssuer + ",oidc.issuers[0].url=http://ci.example", "url"},
		{withIssuer + ",oidc.issuers[0].name=GitHub", "name"},
		{withIssuer + ",oidc.issuers[0].name=k8s,oidc.serviceAccounts=true", "two issuers"},
		{withIssuer + ",oidc.issuers[1].name=ci,oidc.issuers[1].url=https://other.example", "two issuers"},
		{withAccounts + ",extraArgs={--oidc-audience=other}", "sets that flag itself"},
	} {
		_, err := helm("template", "dlm", chart, "--kube-version=1.34.0", "--set="+c.values)
		if _, said, _ := strings.Cut(fmt.Sprint(err), "\n"); !strings.Contains(said, c.want) {
			t.Errorf("%s: got %v, want an error with %q", c.values, err, c.want)
		}
	}
}
