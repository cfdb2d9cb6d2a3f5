package children

import "os"

// LeaveBuild hides from later children the CI build that runs the tests. dlm would otherwise label its
// sessions with that build's URL, and could ask its issuer for tokens.
func LeaveBuild() {
	for _, name := range []string{
		"GITHUB_ACTIONS", "GITHUB_RUN_ID", "RUNNER_TEMP", "ACTIONS_ID_TOKEN_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_TOKEN",
		"CI_JOB_URL", "JENKINS_URL",
	} {
		_ = os.Unsetenv(name)
	}
}
