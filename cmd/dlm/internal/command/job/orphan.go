package job

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/githubtoken"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
)

// orphan is what a killed dlm leaves behind: a session that holds the lock until its TTL expires, and
// the directories of a control socket and a token file. The watchdog, a helper process of `dlm lock`
// (see package supervise), cleans them up once the command has exited.
type orphan struct {
	session   uint64 // 0 keeps the lock until the TTL expires
	server    string
	socket    string // path of the control socket, or ""
	tokenFile string // path of the job's token file, if this dlm keeps one
}

// The watchdog receives the orphan in these variables.
const (
	envOrphanSession   = "DLM_GUARDED_SESSION"
	envOrphanSocket    = "DLM_GUARDED_SOCKET"
	envOrphanTokenFile = "DLM_GUARDED_TOKEN_FILE"
)

func (e orphan) environment() []string {
	return enclosing.Environ("DLM_SERVER="+e.server, fmt.Sprintf("%s=%d", envOrphanSession, e.session),
		envOrphanSocket+"="+e.socket, envOrphanTokenFile+"="+e.tokenFile)
}

// CleanUpOrphan attaches to the orphaned session and closes it, which frees the lock immediately.
// If no server responds, the session expires with its TTL.
func CleanUpOrphan() {
	defer githubtoken.RemoveFile(os.Getenv(envOrphanTokenFile)) // closing the session needs the token
	if socket := os.Getenv(envOrphanSocket); socket != "" {
		_ = os.Remove(socket)
		_ = os.Remove(filepath.Dir(socket))
	}
	session, err := cmdline.NumberFromEnv(envOrphanSession)
	if err != nil || session == 0 {
		return
	}
	keys := cli.CredentialsFromEnv()
	opts, err := keys.Options()
	if err != nil {
		return
	}
	c, err := client.Dial(os.Getenv("DLM_SERVER"), opts...)
	if err != nil {
		return
	}
	defer c.Leave()
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	if s, err := c.AttachSession(ctx, session, client.WithPinned()); err == nil {
		for _, l := range s.Locks() {
			_ = l.SetOutcome(client.Outcome{End: client.Aborted})
		}
		_ = s.Close(ctx)
	}
}
