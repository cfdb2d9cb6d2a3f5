package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/redact"
	"dlm/grpcserver/offline"
	"dlm/wal/osfs"
)

func NewSetAside() *cobra.Command {
	return &cobra.Command{
		Use:   "set-aside DIR",
		Short: "Rename the data directory of a stopped server",
		Long: `Renames DIR, the data directory of a stopped server, to DIR.former-N with the first free number. It
deletes nothing.

Afterwards you can restore a backup into DIR, or let the server join a cluster as a new member. Use it
where there is no mv, as in the container image.

The command refuses a directory that a server is using. If DIR does not exist, it changes nothing and
succeeds.`,
		Example: `  dlm members set-aside ./data`,
		Args:    cmdline.OneName("members set-aside", "data directory"),
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "" {
				return exit.Usagef("members set-aside: the name of the data directory is empty")
			}
			dir := filepath.Clean(args[0])
			to, err := setAside(dir, dir)
			switch {
			case err != nil:
				return err
			case to == "":
				fmt.Printf("nothing to do: %s does not exist\n", human.Printable(redact.WholeTokens(dir)))
			default:
				fmt.Printf("renamed %s to %s\n", human.Printable(dir), human.Printable(to))
			}
			return nil
		},
	}
}

// setAside renames dir to BASE.former-N and returns that name, or "" if dir does not exist.
func setAside(dir, base string) (to string, err error) {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	unlock, err := osfs.OwnerOf(dir).Lock(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	for number := 1; ; number++ {
		to = fmt.Sprintf("%s%s-%d", base, offline.FormerSuffix, number)
		if _, err := os.Lstat(to); err != nil {
			break // the rename reports any other error than a missing file
		}
	}
	if err := os.Rename(dir, to); err != nil {
		return "", err
	}
	return to, osfs.New().SyncDir(filepath.Dir(dir))
}

// setAsideEarlierRecovery renames DIR.former and DIR.new, which an earlier `dlm members recover` may
// have left, because a new recovery needs both names.
func setAsideEarlierRecovery(dir string) error {
	dir = filepath.Clean(dir)
	for _, left := range []string{dir + offline.FormerSuffix, dir + ".new"} {
		to, err := setAside(left, dir)
		if err != nil {
			return err
		}
		if to != "" {
			fmt.Fprintf(stdio.Stderr, "renamed %s, which an earlier recovery left, to %s\n",
				human.Printable(left), human.Printable(to))
		}
	}
	return nil
}
