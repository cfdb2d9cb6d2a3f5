package supervise

import "dlm/cmd/dlm/internal/process/jobend"

// No hold is detached on macOS. See owner_linux.go for these names.

type ownedJob struct{ owner Owner }

func watchdogsOwnedJob() ownedJob { return ownedJob{} }

func (j *job) ownedJob() ownedJob        { return ownedJob{} }
func (j *job) prepareDetached() []string { return nil }
func (j *job) runDetached() error        { return errNeedsLinux }
func (j *job) onOwnerExit()              {}
func (j *job) onRelease(int) error       { return nil }
func (j *job) giveUpOnForeign(decision)  {}

func (t *tree) expectOrphans()      {}
func (t *tree) addWaiter(jobend.ID) {}
