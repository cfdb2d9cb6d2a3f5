package script

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// CheckView is what `check` prints.
type CheckView struct {
	Lock    string           `json:"lock" doc:"lock name"`
	Token   uint64           `json:"token" doc:"the token that was checked"`
	Current bool             `json:"current" doc:"true if the token holds the lock"`
	Holders []lockview.Party `json:"holders" doc:"the lock's holders, if the token is not current"`
}

func NewCheck(g *cli.Globals) *cobra.Command {
	var out output.Format
	var quiet bool
	cmd := &cobra.Command{
		Use:   "check [NAME TOKEN]",
		Short: "Check whether a token currently holds a lock",
		Long: `Exits with 0 if TOKEN currently holds the lock NAME, and with 70 otherwise. The arguments default
to DLM_LOCK and DLM_TOKEN, which 'dlm lock' and 'dlm acquire --export' set.

A check does not renew the lock.

The result was true at some instant during the call, and may be stale by the time you act on it. To
reject late writes from a former holder, the resource itself must compare tokens.`,
		Example: `  dlm check
  dlm check nightly 3652135817330689 -q || echo "cannot confirm the hold"`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 || len(args) > 2 {
				return fmt.Errorf("check: expected a lock name and a token, or no arguments; usage: dlm %s", cmd.Use)
			}
			return nil
		},
		ValidArgsFunction: complete.Lock(g),
		RunE: func(_ *cobra.Command, args []string) error {
			v, err := tokenToCheck(args)
			if err != nil {
				return err
			}
			err = g.Call(func(ctx context.Context, c *client.Client) error {
				current, info, err := c.CheckToken(ctx, v.Lock, v.Token)
				v.Current, v.Holders = current, lockview.Of(info).Holders
				return err
			})
			if own, _ := (&scripthold.Flags{}).Find(v.Lock); own.Token == v.Token {
				err = g.AsSessionEnd(own.Session, err)
			}
			if quiet && exit.CodeOf(err) == exit.Lost {
				return &exit.Error{Code: exit.Lost}
			}
			if err != nil {
				return err
			}
			if !quiet {
				if err := out.Print(v, v.table); err != nil {
					return err
				}
			}
			if !v.Current {
				return &exit.Error{Code: exit.Lost, Err: nil}
			}
			return nil
		},
	}
	out.Add(cmd)
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print nothing; only set the exit code")
	return cmd
}

// tokenToCheck takes the lock and the token from the arguments, or else from the environment.
func tokenToCheck(args []string) (v CheckView, err error) {
	if len(args) == 2 {
		v.Lock = args[0]
		v.Token, err = strconv.ParseUint(args[1], 10, 64)
		if err != nil {
			return v, exit.Usagef("invalid token %q: must be a number, as shown by 'dlm locks'", args[1])
		}
		return v, nil
	}
	h, err := (&scripthold.Flags{}).Find("")
	v.Lock = h.Lock
	if err == nil && h.Token == 0 {
		err = exit.Usagef("missing token: pass NAME and TOKEN, or set DLM_TOKEN with 'dlm acquire --export'")
	}
	v.Token = h.Token
	return v, err
}

func (v CheckView) table(w io.Writer) {
	name := human.Printable(v.Lock)
	switch {
	case v.Current:
		output.Line(w, fmt.Sprintf("yes: token %d holds %s", v.Token, name))
	case len(v.Holders) == 0:
		output.Line(w, fmt.Sprintf("no: nobody holds %s", name))
	default:
		for _, h := range v.Holders {
			state := "holds"
			if h.Revoked {
				state = "is revoked but still blocks"
			}
			if h.Kept {
				state = "has ended but still blocks"
			}
			output.Line(w, fmt.Sprintf("no: token %d %s %s (%s, for %s)", h.Token, state, name, h.Who(),
				human.Span(h.Age)))
		}
	}
}
