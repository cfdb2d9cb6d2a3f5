// Package kubeapi makes the few requests to the Kubernetes API that the Helm chart's pods need. It
// acts as the pod's service account, in the pod's namespace. The official client would be several
// times the size of dlm.
package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// requestTime bounds one request. A pod that is being deleted waits for the answer.
const requestTime = 10 * time.Second

// ErrNotFound means that the object does not exist.
var ErrNotFound = errors.New("not found")

// Client sends requests to one API server.
type Client struct {
	url       string
	account   string // the directory with the service account's files
	namespace string
	http      http.Client
}

// InPod returns a client with the address and the credentials that Kubernetes gives to a pod.
func InPod() (*Client, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" {
		return nil, errors.New("this command runs only in a Kubernetes pod")
	}
	return New(net.JoinHostPort(host, port), "/var/run/secrets/kubernetes.io/serviceaccount")
}

// New returns a client of the API server at address. The directory account has the files ca.crt,
// namespace and token.
func New(address, account string) (*Client, error) {
	ca, err := os.ReadFile(filepath.Join(account, "ca.crt"))
	if err != nil {
		return nil, err
	}
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	return &Client{
		url: "https://" + address, account: account, namespace: string(namespace),
		http: http.Client{Transport: transport, Timeout: requestTime},
	}, nil
}

// HasConfigMap reports whether a ConfigMap exists.
func (c *Client) HasConfigMap(ctx context.Context, name string) (bool, error) {
	err := c.do(ctx, http.MethodGet, c.configMap(name), nil, new(struct{}))
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// ApplyConfigMap creates or updates a ConfigMap. A dry run only checks that the API server would accept
// it. It uses server-side apply, because RBAC can restrict that to one name, unlike a POST.
func (c *Client) ApplyConfigMap(ctx context.Context, name string, data map[string]string, dryRun bool) error {
	body, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": name}, "data": data,
	})
	if err != nil {
		return err
	}
	path := c.configMap(name) + "?fieldManager=dlm&force=true"
	if dryRun {
		path += "&dryRun=All"
	}
	return c.do(ctx, http.MethodPatch, path, body, new(struct{}))
}

func (c *Client) configMap(name string) string {
	return fmt.Sprintf("/api/v1/namespaces/%s/configmaps/%s", c.namespace, name)
}

func (c *Client) do(ctx context.Context, method, path string, body []byte, answer any) error {
	token, err := os.ReadFile(filepath.Join(c.account, "token")) // the kubelet rotates it
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/apply-patch+yaml")
	response, err := c.http.Do(request)
	if err != nil {
		return fmt.Errorf("cannot reach the Kubernetes API: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	decoder := json.NewDecoder(io.LimitReader(response.Body, 1<<20))
	if response.StatusCode < 300 {
		return decoder.Decode(answer)
	}
	// A proxy's 404 has no reason, and says nothing about the object.
	var status struct{ Reason, Message string }
	_ = decoder.Decode(&status)
	if status.Reason == "NotFound" {
		return fmt.Errorf("%s: %w", path, ErrNotFound)
	}
	return fmt.Errorf("the Kubernetes API refuses the request: %s", cmp.Or(status.Message, response.Status))
}
