package startup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/datadir"
	"dlm/grpcserver/internal/transport"
	"dlm/replica"
	"dlm/replica/admission"
	"dlm/wal"
)

// A fence is the decision that a data directory must not serve, with its reason. This file stores
// fences, and implements Config.Rejoin, which moves the old data aside and joins as a new member.

// fencedError is a fence as an error, with advice for the operator.
type fencedError struct {
	fence *admission.Fence
	dir   string
}

func (e fencedError) Error() string {
	advice := "To join the cluster as a new member, start the server with --join and --rejoin, which moves the old data aside, or with --join and an empty directory."
	if e.fence.Reason == admission.Conflict {
		advice += fmt.Sprintf(" If this directory is the one to keep, stop the other cluster's servers and delete %s.", filepath.Join(e.dir, wal.FenceName))
	}
	return fmt.Sprintf("%v. %s", e.fence, advice)
}

func (e fencedError) Unwrap() []error {
	switch e.fence.Reason {
	case admission.Removed, admission.Replaced:
		return []error{e.fence, replica.ErrRemoved}
	case admission.RolledBack:
		return []error{e.fence, replica.ErrRolledBack}
	}
	return []error{e.fence}
}

// storedFence returns the error of a directory that an earlier run has fenced, or nil.
func storedFence(o Config) error {
	fenced, reason, evidence, err := wal.Fenced(o.Dir.FS, o.Dir.Path)
	if !fenced {
		return err
	}
	if reason == "" {
		reason, evidence = "unknown", "it contains the file "+wal.FenceName
	}
	return fencedError{&admission.Fence{Reason: admission.Reason(reason), Evidence: evidence}, o.Dir.Path}
}

// storeFence makes a fence durable, and returns it as an error.
func storeFence(o Config, f *admission.Fence) error {
	if err := wal.Fence(o.Dir.FS, o.Dir.Path, string(f.Reason), f.Evidence); err != nil {
		return fmt.Errorf("%w The fence could not be stored, so do not start this directory again: %w", fencedError{f, o.Dir.Path}, err)
	}
	return fencedError{f, o.Dir.Path}
}

// FenceAfter stores the fence that a fatal error of the node calls for, and returns the error for
// Serve. With Rejoin it asks for a restart, unless the member was removed after it had been ready.
func (s *Starter) FenceAfter(fatal error, sole, wasReady bool) (restart bool, err error) {
	f := &admission.Fence{Evidence: strings.TrimPrefix(fatal.Error(), "replica: ")}
	switch {
	case errors.As(fatal, &f):
	case errors.Is(fatal, replica.ErrRemoved):
		f.Reason = admission.Removed
	case errors.Is(fatal, replica.ErrRolledBack):
		f.Reason = admission.RolledBack
	case s.config.Rejoin && errors.As(fatal, new(*wal.DamageError)) && !sole:
		f.Reason = admission.Corrupt // Open does not read the data files, so only a fence stops the next start
	default:
		return false, fatal
	}
	return s.config.Rejoin && (f.Reason != admission.Removed || !wasReady), storeFence(s.config, f)
}

// rejoin waits until the fenced or corrupt store may be set aside, and does that.
func (s *Starter) rejoin(ctx context.Context, st *datadir.Dir, cause error) error {
	o := s.config
	if !errors.Is(cause, wal.ErrSettingAside) {
		o.Log.Warn("the data directory cannot serve; rejoining once the cluster has a quorum without it", "dir", o.Dir.Path, "error", cause)
		s.presence.begin(admission.Rejoining, [16]byte{}, 0, nil)
		held, err := s.describeStore(st)
		if err != nil {
			return err
		}
		if err := s.awaitQuorum(ctx, held); errors.Is(err, admission.ErrKeep) {
			return keptError{cause, err}
		} else if err != nil {
			return err
		}
	}
	aside, err := wal.SetAside(o.Dir.FS, o.Dir.Path)
	if err == nil {
		o.Log.Warn("moved the old data aside and joining as a new member; delete that directory when you no longer need it", "audit", "rejoin", "dir", aside)
	}
	return err
}

// keptError says why the data was not moved aside although Rejoin is set. Its text omits the advice in
// cause, which would be to set Rejoin.
type keptError struct{ cause, refusal error }

func (e keptError) Error() string {
	text := e.cause.Error()
	var fence *admission.Fence
	var damage *wal.DamageError
	if errors.As(e.cause, &fence) {
		text = fence.Error()
	} else if errors.As(e.cause, &damage) {
		text = strings.TrimSuffix(text, "; "+damage.Advice)
	}
	return fmt.Sprintf("%s. %v. If you do not need that data, move it away yourself and start the server again.", text, e.refusal)
}

func (e keptError) Unwrap() []error { return []error{e.cause, e.refusal} }

// describeStore returns what is known about a store that will not serve, and leaves it closed.
func (s *Starter) describeStore(st *datadir.Dir) (*dlmv1.PeerHello, error) {
	if err := st.CloseStore(); err != nil {
		return nil, err
	}
	node, err := s.recoverNode(st)
	switch {
	case err == nil:
		return node.Describe(), st.CloseStore()
	case !errors.As(err, new(*wal.DamageError)) && !errors.Is(err, wal.ErrNoStore):
		return nil, err
	}
	held := &dlmv1.PeerHello{Used: true}
	if id, ok := wal.ReadIdentity(s.config.Dir.FS, s.config.Dir.Path); ok {
		held.ClusterId, held.Member = id.ClusterID[:], id.MemberID
	}
	return held, nil
}

// awaitQuorum waits until the cluster has a quorum without this directory, which held describes. It
// probes the addresses to join, and the leader that they name. It returns admission.ErrKeep if the data
// must be kept.
func (s *Starter) awaitQuorum(ctx context.Context, held *dlmv1.PeerHello) error {
	o, decision := s.config, admission.Rejoin{Directory: held}
	var leaders []string
	for {
		began := o.Clock()
		answers := s.Mesh.Probe(ctx, o.Join, leaders, nil)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		_, why := decision.Decide(began, o.Clock(), answers)
		if why == nil || errors.Is(why, admission.ErrKeep) {
			return why
		}
		if s.newcomer.waiting(why) {
			o.Log.Info("waiting to rejoin", "error", why)
		}
		leaders = nil
		for _, a := range answers {
			leaders = append(leaders, admission.AddressOf(a.Peer, a.Peer.GetLeader()))
		}
		sleep(ctx, transport.RedialEvery)
	}
}
