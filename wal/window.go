package wal

import (
	"dlm/wal/vfs"
)

// windowBytes is how much of a file a window reads ahead.
const windowBytes = 1 << 20

// window reads a file through one reusable buffer. A segment is usually much larger than its
// entries, and recovery should need no more memory than the run before it.
type window struct {
	f    vfs.File // nil if b holds the whole file
	size int64
	at   int64 // file offset of b
	b    []byte
	err  error // the first read error; once it is set, view returns nil
}

func openWindow(fsys vfs.FS, name string) (*window, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &window{f: f, size: size}, nil
}

// view returns n bytes at offset, or fewer at the end of the file. They are valid until the next
// call.
func (w *window) view(offset, n int64) []byte {
	n = min(n, w.size-offset)
	if n <= 0 || w.err != nil {
		return nil
	}
	if offset < w.at || offset+n > w.at+int64(len(w.b)) {
		size := min(max(n, windowBytes), w.size-offset)
		if int64(cap(w.b)) < size {
			w.b = make([]byte, size)
		}
		w.at, w.b = offset, w.b[:size]
		w.err = readFull(w.f, w.b, offset)
		if w.err != nil {
			return nil
		}
	}
	return w.b[offset-w.at:][:n]
}

// nonzeroEnd returns the offset after the file's last nonzero byte, but at least from.
func (w *window) nonzeroEnd(from int64) int64 {
	last := from
	for at := from; at < w.size && w.err == nil; at += windowBytes {
		b := w.view(at, windowBytes)
		for i := len(b); i > 0; i-- {
			if b[i-1] != 0 {
				last = at + int64(i)
				break
			}
		}
	}
	return last
}

func (w *window) close() error { return w.f.Close() }
