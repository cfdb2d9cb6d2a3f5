package show

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/fleetview"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/fleetvalue"
)

// mostFleets is one page. The locks of further fleets are listed like any others.
const mostFleets = 1000

// fleetListing has the fleets under a prefix. In a table, it takes the place of their locks.
type fleetListing struct {
	named  *fleetview.Fleet // the one that the prefix names, in detail
	others []fleetview.Fleet
}

func browseFleets(ctx context.Context, g *cli.Globals, c *client.Client, op *dlmv1.Browse) ([]fleetview.Fleet, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	a, err := c.Query(ctx, "list locks", &dlmv1.Read{Op: &dlmv1.Read_Browse{Browse: op}})
	var fleets []fleetview.Fleet
	for _, f := range a.GetBrowse().GetFleets() {
		fleets = append(fleets, fleetview.Fleet{Fleet: f, Stamp: a.GetStamp()})
	}
	return fleets, err
}

// readFleet returns nil unless the prefix is NAME or NAME/ of a fleet.
func readFleet(ctx context.Context, g *cli.Globals, c *client.Client, prefix string) (*fleetview.Fleet, error) {
	view := &dlmv1.Browse_Fleet{Fleet: strings.TrimSuffix(prefix, "/")}
	fleets, err := browseFleets(ctx, g, c, &dlmv1.Browse{View: view})
	if len(fleets) == 0 {
		return nil, err
	}
	return &fleets[0], nil
}

// readFleets finds none for JSON, which has only locks. It leaves a refusal to the list of locks, so that
// works with a server that knows no fleets.
func readFleets(
	ctx context.Context, g *cli.Globals, c *client.Client, prefix string, out output.Format,
) (l fleetListing, err error) {
	if out == "json" {
		return l, nil
	}
	view := &dlmv1.Browse_Fleets{Fleets: &dlmv1.ListLocks{Prefix: prefix, Limit: mostFleets}}
	fleets, err := browseFleets(ctx, g, c, &dlmv1.Browse{View: view})
	if errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrInvalid) {
		return l, nil
	}
	for _, f := range fleets {
		if f.GetName() == strings.TrimSuffix(prefix, "/") {
			l.named, err = readFleet(ctx, g, c, prefix)
		} else {
			l.others = append(l.others, f)
		}
	}
	return l, err
}

func (l fleetListing) isEmpty() bool { return l.named == nil && len(l.others) == 0 }

// without leaves the fleets' locks out of a list.
func (l fleetListing) without(read listing.Reader[client.LockInfo]) listing.Reader[client.LockInfo] {
	shown := map[string]bool{}
	add := func(f fleetview.Fleet) {
		shown[f.GetName()+fleetvalue.MembersSuffix] = true
		shown[f.GetName()+fleetvalue.PartitionsSuffix] = true
	}
	if l.named != nil {
		add(*l.named)
	}
	for _, f := range l.others {
		add(f)
	}
	return func(ctx context.Context) iter.Seq2[client.LockInfo, error] {
		return func(yield func(client.LockInfo, error) bool) {
			read(ctx)(func(lock client.LockInfo, err error) bool {
				return err == nil && shown[lock.GetLock()] || yield(lock, err)
			})
		}
	}
}

// print writes the fleets, after a blank line if they follow locks.
func (l fleetListing) print(afterLocks bool) error {
	var text strings.Builder
	if len(l.others) > 0 {
		text.WriteByte('\n')
		_ = output.WriteTable(&text, func(w io.Writer) { fleetview.WriteList(w, l.others) })
	}
	if l.named != nil {
		text.WriteString("\n" + l.named.Text(stdio.TerminalWidth(os.Stdout)))
	}
	printed := text.String()
	if !afterLocks {
		printed = strings.TrimPrefix(printed, "\n")
	}
	_, err := os.Stdout.WriteString(printed)
	return err
}

// printPartition is --partition.
func printPartition(ctx context.Context, g *cli.Globals, c *client.Client, prefix, partition string) error {
	f, err := readFleet(ctx, g, c, prefix)
	if errors.Is(err, client.ErrUnsupported) {
		return fmt.Errorf("%w\nthis server knows no fleets; omit --partition to see the tokens", err)
	}
	if err != nil {
		return err
	}
	if f == nil {
		return fmt.Errorf("%s is not a fleet, or you may not read its two locks", human.Printable(prefix))
	}
	text := f.PartitionText(partition)
	if text == "" {
		return errors.New(f.WhyNotHeld(partition))
	}
	_, err = os.Stdout.WriteString(text)
	return err
}
