package githubtoken

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
)

// GitHub's runner sets these variables in a job that has the permission id-token: write.
const (
	envRequestURL   = "ACTIONS_ID_TOKEN_REQUEST_URL"
	envRequestToken = "ACTIONS_ID_TOKEN_REQUEST_TOKEN"
)

const (
	requestTimeout   = 20 * time.Second
	maxResponseBytes = 64 << 10
)

// ErrNoToken matches every failure to get a token. Those errors also have an exit code.
var ErrNoToken = errors.New("cannot get GitHub's token")

func failure(code int, format string, args ...any) error {
	return exit.Errorf(code, "%w: %s", ErrNoToken, fmt.Sprintf(format, args...))
}

// isTemporary reports whether it is worth waiting for the next attempt.
func isTemporary(err error) bool { return exit.CodeOf(err) == exit.Unreachable }

// issuer is the endpoint that gives a job its tokens.
type issuer struct {
	url, requestToken string
	onGitHub          bool
	transport         http.RoundTripper // unlike a client, it follows no redirect
}

func issuerFromEnv() issuer {
	return issuer{
		url: os.Getenv(envRequestURL), requestToken: os.Getenv(envRequestToken),
		onGitHub: os.Getenv("GITHUB_ACTIONS") == "true", transport: http.DefaultTransport,
	}
}

// fetch makes one attempt to get a new token.
func (i issuer) fetch(audience string) (token, error) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(requestTimeout))
	defer cancel()
	request, err := i.request(ctx, audience)
	if err != nil {
		return token{}, err
	}
	sent := time.Now()
	body, err := i.send(request)
	if err != nil {
		return token{}, err
	}
	var response struct {
		Value string `json:"value"`
	}
	err = json.Unmarshal(body, &response)
	c, isJWT := claimsOf(response.Value)
	if err != nil || !isJWT {
		return token{}, failure(exit.Unreachable, "the response of %s contains no JWT with an expiry", request.URL.Host)
	}
	return token{response.Value, sent.Add(c.life())}, nil
}

func (i issuer) request(ctx context.Context, audience string) (*http.Request, error) {
	if i.url == "" || i.requestToken == "" {
		return nil, i.errUnavailable()
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, i.url, nil)
	if err != nil || !isConfidential(request.URL) {
		return nil, failure(exit.Usage, "%s is not an https URL", envRequestURL)
	}
	if request.URL.RawQuery != "" {
		request.URL.RawQuery += "&"
	}
	request.URL.RawQuery += "audience=" + url.QueryEscape(audience)
	request.Header.Set("Authorization", "Bearer "+i.requestToken)
	request.Header.Set("Accept", "application/json")
	return request, nil
}

func (i issuer) errUnavailable() error {
	if i.onGitHub {
		return failure(exit.Usage, "the job lacks the permission 'id-token: write'; add it to the job's 'permissions'\n"+
			"GitHub withholds it from a fork's pull request. Under sudo or docker, pass on %s and %s.",
			envRequestURL, envRequestToken)
	}
	return failure(exit.Usage, "--audience (or DLM_AUDIENCE) works only in a GitHub Actions job with the permission "+
		"'id-token: write', which has %s and %s\nElsewhere, name a file with a token in --token-file.",
		envRequestURL, envRequestToken)
}

// isConfidential reports whether a request is encrypted, or stays on this machine.
func isConfidential(u *url.URL) bool {
	local := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || u.Scheme == "http" && local
}

// send returns the body of a successful response.
func (i issuer) send(request *http.Request) ([]byte, error) {
	response, err := i.transport.RoundTrip(request)
	if err != nil {
		return nil, i.errNoResponse(request, err)
	}
	defer response.Body.Close()
	if status := response.StatusCode; status != http.StatusOK {
		return nil, failure(codeOfStatus(status), "%s answers %d %s", request.URL.Host, status, http.StatusText(status))
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return nil, i.errNoResponse(request, err)
	}
	return body, nil
}

// errNoResponse removes the request's token, because net/http quotes parts of a malformed response.
func (i issuer) errNoResponse(request *http.Request, cause error) error {
	why := strings.ReplaceAll(cause.Error(), i.requestToken, "[redacted]")
	return failure(exit.Unreachable, "no response from %s: %s", request.URL.Host, why)
}

func codeOfStatus(status int) int {
	if status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests {
		return exit.Unreachable
	}
	return exit.Refused
}
