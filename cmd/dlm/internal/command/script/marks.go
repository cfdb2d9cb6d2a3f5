package script

import (
	"cmp"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/slotmark"
	"dlm/cmd/dlm/internal/view/lockview"
)

// slotMarks are the flags with which a release marks named slots.
type slotMarks struct {
	clean, disable bool
	why            string
}

func (m *slotMarks) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&m.clean, "clean", false, "tell the next holder that the named slots need no cleanup")
	cmd.Flags().BoolVar(&m.disable, "disable", false, "take the named slots out of service, before a waiter gets them")
	cmd.Flags().StringVar(&m.why, "why", "", "with --disable: reason to show in 'dlm pools'")
}

func (m slotMarks) check() error {
	switch {
	case m.why != "" && !m.disable:
		return exit.Usagef("--why requires --disable")
	case len(m.why) > dlmv1.MaxSlotTextBytes:
		return exit.Usagef("--why has %d bytes, at most %d are allowed", len(m.why), dlmv1.MaxSlotTextBytes)
	}
	return nil
}

func (m slotMarks) reason() string { return cmp.Or(m.why, dlmv1.HolderReason) }

// mark returns what `dlm mark` would say, or "".
func (m slotMarks) mark() slotmark.Mark {
	switch {
	case m.disable:
		return slotmark.Disable
	case m.clean:
		return slotmark.Clean
	}
	return ""
}

// applyTo sets the marks that the release of l will send. It ignores the error for a lost hold, because
// the release reports that.
func (m slotMarks) applyTo(l *client.Lock) error {
	if (m.clean || m.disable) && len(l.NamedSlots()) == 0 {
		return exit.Usagef("--clean and --disable need named slots, and this hold of %q has none\n"+
			"The lock is still held. Release it without these flags", l.Name())
	}
	if m.clean && !m.disable { // never both: if disabling is refused, the slots must stay dirty
		_ = l.MarkClean()
	}
	if m.disable {
		_ = l.MarkDisabled(m.reason())
	}
	return nil
}

// result returns the names of the slots that the release of a hold has marked.
func (m slotMarks) result(l *client.Lock) (clean, disabled []string) {
	names := lockview.SlotNames(l.NamedSlots())
	if m.clean && !m.disable {
		clean = names
	}
	if m.disable && acquiring.ConfirmDisabled(l, m.reason()) {
		disabled = names
	}
	return clean, disabled
}
