package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/internal/human"
	"dlm/internal/textfile"
)

// What there is a right to.
var rightVerbs = []string{"acquire", "share", "read", "append", "revoke", "operate"}

func newRights(g *globals) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rights",
		Short: "Show the cluster's permissions",
		Long: `Prints the cluster's permissions (its access control list) in the format that 'dlm rights set'
reads. Without rules, every client that can connect may do everything. Otherwise, anything that no rule
allows is denied.

  @deploy = ci bob                     # a role and its members
  @deploy  acquire,append  deploy/*    # a trailing * matches a prefix
  alice    operate                     # administration
  *        read            public/*    # every authenticated client
  *        quota           locks=1000  # a limit for each client

The permissions are acquire, share (shared mode only), read, append (append to and delete files),
revoke and operate. acquire, share and append imply read. operate covers limits, permissions, members
and backups, and allows reading and revoking everything.

A client's name comes from its certificate or access token. Quotas are sessions=N, locks=N, waiters=N
and requests=N (per second); if several lines set the same quota for a client, the first applies.
Each access token appears as a 'token' line, which 'dlm rights token' adds.`,
		Example:           `  dlm rights`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.with(func(ctx context.Context, c *client.Client) error {
				r, err := c.Rights(ctx)
				if err != nil {
					return err
				}
				if r == nil {
					return tell(cmd.OutOrStdout(), "# no permissions are set: every client that can connect may do everything")
				}
				text := r.GetText()
				if text != "" && !strings.HasSuffix(text, "\n") {
					text += "\n"
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s%s%d\n", text, versionLine, r.GetVersion())
				return err
			})
		},
	}
	cmd.AddCommand(newRightsSet(g), newRightsTest(g), newRightsToken(g), newRightsWithdraw(g))
	return cmd
}

// versionLine ends what is printed, so that lines have their numbers. It is a comment to the cluster.
const versionLine = "# version "

var versionOf = regexp.MustCompile(`(?m)^` + versionLine + `(\d+)[ \t\r]*$\n?`)

// allowing finds a line that allows something: with that all else is denied.
var allowing = regexp.MustCompile(`(?m)^[ \t]*("(?:[^"\\\n]|\\.)*"|[^\s"#]+)[ \t]+(acquire|share|read|append|revoke|operate)\b`)

func newRightsSet(g *globals) *cobra.Command {
	yes := false
	cmd := &cobra.Command{
		Use:   "set FILE",
		Short: "Replace the cluster's permissions",
		Long: `Atomically replaces the cluster's permissions with the contents of FILE, or of standard input if
FILE is -. The new permissions must give you operate, so that the cluster always has an operator. If
FILE contains the line '# version N' that 'dlm rights' prints, the command fails if the permissions
have changed since that version.

The first rules lock out every client that they do not name, so they require --yes. A client that
loses a permission keeps the locks that it holds and can release them.`,
		Example: `  dlm rights set rights.txt --yes`,
		Args:    oneName("rights set", "file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := readRights(cmd.InOrStdin(), args[0])
			if err != nil {
				return usagef("%w", err)
			}
			return g.with(func(ctx context.Context, c *client.Client) error {
				r, err := c.Rights(ctx)
				if err != nil {
					return err
				}
				version := r.GetVersion()
				if !yes && allowing.MatchString(text) {
					now, err := c.TestRight(ctx, "", "operate", "")
					if err != nil {
						return err
					}
					if now.Allowed && now.Line == 0 { // everybody may do everything
						return confirmFirst(ctx, c)
					}
				}
				if at := versionOf.FindStringSubmatchIndex(text); at != nil {
					if version, err = strconv.ParseUint(text[at[2]:at[3]], 10, 64); err != nil {
						return usagef("%s: %w", args[0], err)
					}
					if rest := text[at[1]:]; rest != "" {
						text = text[:at[0]] + "\n" + rest // the lines behind it keep their numbers
					} else {
						text = text[:at[0]]
					}
				}
				return c.SetRights(ctx, version, text)
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm the first rules, which lock out every client that they do not name")
	return cmd
}

func readRights(in io.Reader, name string) (string, error) {
	if name != "-" {
		b, err := textfile.Read(name)
		return string(b), err
	}
	b, err := textfile.ReadFrom(in, "standard input")
	return string(b), err
}

// confirmFirst says who is there and may be shut out.
func confirmFirst(ctx context.Context, c *client.Client) error {
	var who []string
	for s, err := range c.Sessions(ctx) {
		if err != nil {
			return err
		}
		name := s.GetWho()
		if name == "" {
			name = "an unauthenticated client"
		}
		if !slices.Contains(who, name) {
			who = append(who, name)
		}
	}
	slices.Sort(who)
	connected := "No client has a session"
	if len(who) > 0 {
		connected = "These clients have sessions: " + human.Printable(strings.Join(who, ", "))
	}
	return usagef("these are the first rules and will lock out every client that they do not name. %s.\nNothing was "+
		"changed. Use --yes to apply them.", connected)
}

// rightView is the answer to a test as printed.
type rightView struct {
	Who     string `json:"who" doc:"client name"`
	Allowed bool   `json:"allowed" doc:"true if the operation is allowed"`
	Line    uint64 `json:"line" doc:"line that allows it; 0 if none does or no permissions are set"`
}

func newRightsTest(g *globals) *cobra.Command {
	var out format
	cmd := &cobra.Command{
		Use:   "test WHO VERB [NAME]",
		Short: "Check a client's permission and show the matching rule",
		Long: `Checks whether the client WHO (- for yourself) has the permission VERB on the lock or file NAME,
and prints the line that allows it. VERB is acquire, share, read, append, revoke or operate. Exits with
0 if the operation is allowed and with 76 if it is denied.`,
		Example: `  dlm rights test alice acquire deploy/web
  dlm rights test - operate -o json`,
		Args: cobra.RangeArgs(2, 3),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return rightVerbs, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) error {
			who, name := args[0], ""
			if who == "-" {
				who = ""
			}
			if len(args) > 2 {
				name = args[2]
			} else if args[1] != "operate" {
				return usagef("rights test: missing lock or file name; usage: dlm rights test %s %s NAME", args[0], args[1])
			}
			return g.with(func(ctx context.Context, c *client.Client) error {
				r, err := c.TestRight(ctx, who, args[1], name)
				if err != nil {
					return err
				}
				err = out.print(rightView{r.Who, r.Allowed, r.Line}, func(w io.Writer) {
					switch {
					case !r.Allowed:
						fmt.Fprintln(w, "denied: no line allows it")
					case r.Line == 0:
						fmt.Fprintln(w, "allowed: no permissions are set, so every client may do everything")
					default:
						fmt.Fprintf(w, "allowed by line %d\n", r.Line)
					}
				})
				if err == nil && !r.Allowed {
					err = &exitError{exitRefused, nil}
				}
				return err
			})
		},
	}
	out.add(cmd)
	return cmd
}

// isDenied says whether the client is known and has no right.
func isDenied(err error) bool { return errors.Is(err, client.ErrDenied) }
