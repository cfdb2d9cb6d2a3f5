package backup

import (
	"crypto/sha256"
	"errors"
	"io"

	"dlm/core"
)

// IsNewer reports whether an error of NewReader means that a later release has written the backup.
func IsNewer(err error) bool {
	return errors.Is(err, ErrVersion) || errors.Is(err, core.ErrSnapshotVersion)
}

// VerifyChecksums checks that a backup of any version is complete and unchanged. It does not decode
// the frames, so it cannot tell whether their contents agree.
func VerifyChecksums(from io.Reader) (Header, error) {
	r := &Reader{from: from, sum: sha256.New(), anyKind: true}
	if err := r.readHeader(); err != nil && !errors.Is(err, ErrVersion) {
		return Header{}, err
	}
	for {
		kind, _, err := r.frame()
		if err != nil {
			return Header{}, err
		}
		if kind == kindEnd {
			return r.Header, r.requireEOF()
		}
	}
}
