package acquiring

import (
	"net/url"
	"strings"
)

// buildURL returns the page of the build that dlm runs in on GitHub Actions, GitLab or Jenkins, or "".
func buildURL(getenv func(name string) string) string {
	switch {
	case getenv("GITHUB_RUN_ID") != "" && getenv("GITHUB_REPOSITORY") != "":
		server := strings.TrimSuffix(getenv("GITHUB_SERVER_URL"), "/")
		return publicURL(server + "/" + getenv("GITHUB_REPOSITORY") + "/actions/runs/" + getenv("GITHUB_RUN_ID"))
	case getenv("CI_JOB_URL") != "":
		return publicURL(getenv("CI_JOB_URL"))
	case getenv("JENKINS_URL") != "": // elsewhere, BUILD_URL could be any URL
		return publicURL(getenv("BUILD_URL"))
	}
	return ""
}

// publicURL returns a web address as one word, without the parts that may contain credentials: everybody
// who may read a lock sees its label. It returns "" for any other text.
func publicURL(text string) string {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return ""
	}
	if strings.Contains(text, "@") && u.User == nil {
		return "" // a password with a slash or a question mark is parsed as a port and a path or query
	}
	public := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}
	return public.String()
}
