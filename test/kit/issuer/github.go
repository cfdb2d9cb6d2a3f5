package issuer

import (
	"encoding/json"
	"net/http"
	"time"
)

// RequestToken is the secret with which a job asks a [GitHubJob] for its tokens.
const RequestToken = "secret-of-the-job"

// GitHubJob is the endpoint that gives one job of GitHub Actions its tokens.
type GitHubJob struct {
	Issuer  *Issuer
	Subject string
	Life    time.Duration    // of each token, in whole seconds
	Now     func() time.Time // the issuer's clock
}

// GitHubEnvironment returns the variables of a job that has the permission id-token: write, if its
// endpoint is served at this URL.
func GitHubEnvironment(url string) []string {
	return []string{
		"GITHUB_ACTIONS=true", "ACTIONS_ID_TOKEN_REQUEST_URL=" + url + "/?api-version=2.0",
		"ACTIONS_ID_TOKEN_REQUEST_TOKEN=" + RequestToken,
	}
}

// ServeHTTP issues a token for the requested audience.
func (j *GitHubJob) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch audience := r.FormValue("audience"); {
	case r.Header.Get("Authorization") != "Bearer "+RequestToken:
		http.Error(w, "unknown "+r.Header.Get("Authorization"), http.StatusUnauthorized)
	case r.FormValue("api-version") != "2.0" || audience == "":
		http.Error(w, "wrong query", http.StatusBadRequest)
	default:
		now := j.Now()
		token := j.Issuer.Token(j.Subject, audience, now, now.Add(j.Life))
		_ = json.NewEncoder(w).Encode(map[string]string{"value": token})
	}
}
