package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"dlm/wal/vfs"
)

// FenceName is the file whose presence marks a directory as fenced, so that no server votes or serves
// from it. Its text is for operators:
//
//	dlm fence 1
//	REASON
//	EVIDENCE
//
// The name alone is the marker, so a file that is empty, torn or of another version fences too.
const FenceName = "FENCED"

const (
	fenceMagic    = "dlm fence 1"
	maxFenceBytes = 4 << 10
)

// Fence durably marks the directory as fenced. The reason is one line.
func Fence(fsys vfs.FS, dir, reason, evidence string) error {
	f, err := fsys.Create(path.Join(dir, FenceName))
	if errors.Is(err, fs.ErrExist) {
		return fsys.SyncDir(dir)
	}
	if err != nil {
		return err
	}
	// The name is synced first, because a full disk may refuse the text.
	if err := fsys.SyncDir(dir); err != nil {
		return errors.Join(err, f.Close())
	}
	err = f.WriteSynced(fmt.Appendf(nil, "%s\n%s\n%s\n", fenceMagic, reason, evidence), 0)
	if errors.Is(err, vfs.ErrNoSpace) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// Fenced reports whether the directory is fenced. Reason and evidence are empty if the marker has no
// readable text.
func Fenced(fsys vfs.FS, dir string) (fenced bool, reason, evidence string, err error) {
	f, err := fsys.Open(path.Join(dir, FenceName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, "", "", nil
	}
	if err != nil {
		return false, "", "", err
	}
	text := make([]byte, maxFenceBytes)
	n, _ := f.ReadAt(text, 0)
	if lines := strings.SplitN(string(text[:n]), "\n", 3); len(lines) == 3 && lines[0] == fenceMagic {
		reason, evidence = lines[1], strings.TrimSpace(lines[2])
	}
	return true, reason, evidence, f.Close()
}

// ReadIdentity returns the identity in any intact segment header or snapshot, for a store that Open
// refuses. It returns false if there is none, or if the files disagree.
func ReadIdentity(fsys vfs.FS, dir string) (Identity, bool) {
	l, err := list(fsys, dir)
	if err != nil {
		return Identity{}, false
	}
	var found []Identity
	for _, number := range l.segments {
		name, header := segmentName(dir, number), make([]byte, segmentHeaderSize)
		f, err := fsys.Open(name)
		if err != nil {
			continue
		}
		if errors.Join(readFull(f, header, 0), f.Close()) != nil {
			continue
		}
		if _, err := checkFileHeader(name, header, formatSegment); err == nil {
			found = append(found, getIdentity(header[40:]))
		}
	}
	for _, index := range l.snapshots {
		name := snapshotName(dir, index)
		if b, err := readAll(fsys, name); err == nil {
			if id, _, err := decodeSnapshot(name, b); err == nil {
				found = append(found, id)
			}
		}
	}
	if found = slices.Compact(found); len(found) != 1 {
		return Identity{}, false
	}
	return found[0], true
}
