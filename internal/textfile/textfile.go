// Package textfile reads the small text files that users name: certificates, keys, secrets, access
// tokens and permissions. It bounds their size, so that a backup or a device named by mistake gives
// a quick error and does not exhaust memory. Every error names the file.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Limit is the size of the largest file. A system's whole CA bundle takes about a twentieth of it.
const Limit = 4 << 20

// ErrTooLarge is wrapped by the error for input of more than Limit bytes.
var ErrTooLarge = errors.New("is too large")

// Read returns the content of a file, without a UTF-8 byte order mark. The file may be a pipe.
func Read(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadFrom(f, name)
}

// ReadFrom is Read for input that is already open, such as standard input. Errors call it name.
func ReadFrom(r io.Reader, name string) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, Limit+1))
	var named *fs.PathError
	switch {
	case errors.As(err, &named):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case len(b) > Limit:
		return nil, fmt.Errorf("%s %w: the limit is %d MiB; check that it is the right file", name, ErrTooLarge, Limit>>20)
	case bytes.HasPrefix(b, []byte("\xff\xfe")), bytes.HasPrefix(b, []byte("\xfe\xff")):
		return nil, fmt.Errorf("%s is encoded in UTF-16; save it as UTF-8", name)
	}
	return bytes.TrimPrefix(b, []byte("\xef\xbb\xbf")), nil
}
