package acquiring

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/internal/label"
)

// envLabel is the variable for --label.
const envLabel = "DLM_LABEL"

// Owner is the process that a command's lock belongs to: dlm itself, or the script that runs it.
type Owner struct {
	Program string
	Pid     int
	name    string // from --label or DLM_LABEL; it replaces Program in the label
	build   string // the URL of the CI build; it replaces Program unless there is a name
}

// Value is the default value of the owner's holds. Scripts rely on its form, HOST/PID.
func (o Owner) Value() string { return label.HostAndPID(o.Pid) }

// Label returns the session's label. It names the owner, and lists the sessions under whose locks the
// owner runs. The search for deadlocks assumes that those sessions wait for the owner.
func (o Owner) Label() client.SessionOption { return client.WithDefaultLabel(o.labelText()) }

// PlaceholderLabel is the label of a session that only keeps the owner's position in a queue.
func (o Owner) PlaceholderLabel() client.SessionOption {
	o.name = cmp.Or(o.name, o.build, o.Program) + label.Placeholder
	return o.Label()
}

func (o Owner) labelText() string {
	var under []uint64
	for _, a := range enclosing.Holds() {
		under = append(under, a.Session)
	}
	if script, _ := cmdline.NumberFromEnv("DLM_SESSION"); script != 0 {
		under = append(under, script)
	}
	slices.Sort(under)
	under = slices.Compact(under)
	if name := cmp.Or(o.name, o.build); name != "" {
		return label.Named(name, o.Pid, under)
	}
	return label.Command(o.Program, o.Pid, under)
}

// open opens a session with the owner's label. If that is too long for the cluster, it shortens only the
// name from --label, because the search for deadlocks needs the rest of the label.
func (o *Owner) open(ctx context.Context, c *client.Client, opts ...client.SessionOption) (*client.Session, error) {
	if o.name == "" {
		return c.OpenSession(ctx, append(opts, o.Label())...)
	}
	text := o.labelText()
	s, err := c.OpenSession(ctx, append(opts, client.WithLabel(text))...)
	limit := enclosing.ExceededLimit(err)
	if limit == 0 || limit >= uint64(len(text)) {
		return s, err
	}
	excess := len(text) - int(limit)
	o.name = strings.ToValidUTF8(o.name[:max(len(o.name)-excess, 0)], "")
	fmt.Fprintf(stdio.Stderr, "dlm: warning: the label was cut to %d bytes, because the limit text-bytes is %d\n",
		len(o.name), limit)
	return c.OpenSession(ctx, append(opts, o.Label())...)
}
