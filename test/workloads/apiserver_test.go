package workloads

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"os/exec"
	"testing"

	"dlm/test/kit/rig"
)

// apiServer is kube-apiserver with etcd, and the default RBAC rules.
type apiServer struct {
	dir, address, etcd string
	tls                *rig.MutualTLS
	adminToken         string
	issuerPath         string // of the claim iss
	process            *rig.Server
}

func startProcess(t *testing.T, program string, args ...string) *rig.Server {
	s, err := rig.Start(exec.Command(program, args...))
	check(t, err)
	t.Cleanup(func() { s.Kill() })
	return s
}

func startAPIServer(t *testing.T) *apiServer {
	addresses, err := rig.FreeAddresses(3)
	check(t, err)
	dir := t.TempDir()
	a := &apiServer{dir: dir, address: addresses[0], etcd: "http://" + addresses[1], tls: rig.MutualTLSIn(dir), adminToken: rand.Text()}
	a.issuerPath = "/elsewhere"
	check(t, a.tls.Issue())
	replaceFile(t, dir+"/users", a.adminToken+",admin,admin,system:masters\n")
	peer := "http://" + addresses[2]
	startProcess(t, "etcd", "--data-dir", dir+"/etcd", "--unsafe-no-fsync",
		"--listen-client-urls", a.etcd, "--advertise-client-urls", a.etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	a.startWithNewKey(t)
	return a
}

func (a *apiServer) url() string { return "https://" + a.address }

// startWithNewKey starts kube-apiserver, which no longer knows any earlier signing key.
func (a *apiServer) startWithNewKey(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	keyFile := a.dir + "/signing.key"
	replaceFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	host, port, err := net.SplitHostPort(a.address)
	check(t, err)
	a.process = startProcess(t, "kube-apiserver", "--etcd-servers", a.etcd,
		"--bind-address", host, "--advertise-address", host, "--secure-port", port,
		"--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.201.0.0/24",
		"--tls-cert-file", a.tls.Server.Cert, "--tls-private-key-file", a.tls.Server.Key,
		"--token-auth-file", a.dir+"/users", "--authorization-mode", "RBAC",
		// As in most clusters, the issuer's name and the advertised keys are not where dlm fetches them.
		"--service-account-issuer", a.url()+a.issuerPath, "--service-account-jwks-uri", a.url()+"/elsewhere/keys",
		"--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile)
	await(t, func() error {
		if a.process.Ended() {
			t.Fatalf("kube-apiserver has exited:\n%s", a.process.Log())
		}
		if out, err := a.request("/readyz").CombinedOutput(); err != nil {
			return fmt.Errorf("kube-apiserver is not ready: %s\n%s", out, a.process.Log())
		}
		return nil
	})
}

func (a *apiServer) request(path string, args ...string) *exec.Cmd {
	return exec.Command("curl", append([]string{
		"-q", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "60", "--cacert", a.tls.Server.CA,
		"-H", "Authorization: Bearer " + a.adminToken, "-H", "Content-Type: application/json", a.url() + path,
	}, args...)...)
}

// createNamespace creates a namespace with the service account "app".
func (a *apiServer) createNamespace(t *testing.T, name string) {
	succeeds(t, a.request("/api/v1/namespaces", "-d", fmt.Sprintf(`{"metadata": {"name": %q}}`, name)))
	succeeds(t, a.request("/api/v1/namespaces/"+name+"/serviceaccounts", "-d", `{"metadata": {"name": "app"}}`))
}

// token returns a token of a namespace's account. Without an audience, it is for the API server.
func (a *apiServer) token(t *testing.T, namespace string, audiences ...string) string {
	body, err := json.Marshal(map[string]any{"spec": map[string]any{"audiences": audiences}})
	check(t, err)
	out := succeeds(t, a.request("/api/v1/namespaces/"+namespace+"/serviceaccounts/app/token", "-d", string(body)))
	var response struct{ Status struct{ Token string } }
	check(t, json.Unmarshal([]byte(out), &response))
	return response.Status.Token
}
