package linear

import (
	"bytes"
	"cmp"
	"slices"

	"dlm/sim/history"
)

// outlook describes how the remaining calls relate to a file's current content.
type outlook struct {
	// alive is false if a call that must precede all remaining deletes saw content that the file
	// cannot reach by appends.
	alive bool
	// seen means that a remaining call may observe the file before it is deleted. removed means that
	// an answered delete remains, which must find the file.
	seen, removed bool
	view          fileView
}

// fileView is the part of a file's state that the remaining calls can observe.
type fileView struct {
	name string
	// detail is how much they can observe: the file's existence, its length, or its bytes.
	detail byte
	len    int
	sum    uint32
	data   string
}

const (
	detailExists byte = iota + 1
	detailLength
	detailBytes
)

func (m *search) outlook(n *node, name string) outlook {
	f := n.file(name)
	o := outlook{alive: true}
	end := int64(history.Never) // the earliest time at which the file may be deleted
	for _, i := range m.files[name] {
		if c := m.calls[i]; c.Kind == history.Delete && !n.has(i) {
			end = min(end, c.from)
			o.removed = o.removed || c.answered
		}
	}
	bytesSeen := false
	for _, i := range m.files[name] {
		c := m.calls[i]
		if !c.answered || c.Kind == history.Delete || n.has(i) {
			continue
		}
		if !canGrowInto(f, c) {
			o.alive = o.alive && c.by >= end
			continue
		}
		o.seen = true
		bytesSeen = bytesSeen || f != nil && c.Kind == history.ReadFile && f.at(c.Offset, len(c.Data)) != ""
	}
	if f != nil {
		o.view = fileView{name: name, detail: detailExists}
		if o.seen {
			o.view.detail, o.view.len = detailLength, len(f.data)
		}
		if bytesSeen {
			o.view.detail, o.view.sum, o.view.data = detailBytes, f.sum, f.data
		}
	}
	return o
}

// canGrowInto reports whether appends alone can turn f into the file that c saw.
func canGrowInto(f *file, c *call) bool {
	if f == nil {
		return true
	}
	switch c.Kind {
	case history.Append:
		return uint64(len(f.data)) <= c.Offset
	case history.ReadFile:
		has := f.at(c.Offset, len(c.Data))
		return uint64(len(f.data)) <= c.Length && has == string(c.Data[:len(has)])
	}
	return false
}

// withView returns a copy of n.views in which l replaces the view of the named file.
func (n *node) withView(name string, l fileView) []fileView {
	all := slices.DeleteFunc(slices.Clone(n.views), func(x fileView) bool { return x.name == name })
	if l.detail != 0 {
		all = append(all, l)
		slices.SortFunc(all, func(a, b fileView) int { return cmp.Compare(a.name, b.name) })
	}
	return all
}

// stateKey is the part of a state that the remaining calls can observe. States with equal keys have
// the same valid continuations. The key omits irrelevant holds, unobservable file content, and the
// time (see viable). It also omits the last grant and the revocations, which follow from the set of
// applied calls that porcupine compares itself.
type stateKey struct {
	holds []uint64
	views []fileView
	hash  uint64
}

func (m *search) canonical(n *node) stateKey {
	k := stateKey{views: n.views, hash: 14695981039346656037}
	mix := func(v uint64) {
		k.hash = (k.hash ^ v) * 1099511628211
		k.hash ^= k.hash >> 29
	}
	for _, token := range n.holds {
		if m.irrelevant(n, token) {
			continue
		}
		k.holds = append(k.holds, token)
		mix(token)
	}
	for i := range k.views {
		l := &k.views[i]
		mix(uint64(l.detail)<<60 | uint64(l.len)<<32 | uint64(l.sum))
	}
	return k
}

func (k *stateKey) equal(o *stateKey) bool {
	return slices.Equal(k.holds, o.holds) && slices.Equal(k.views, o.views)
}

// interchangeable reports whether a and b are unanswered appends that no observer can tell apart.
// They have the same token, file and length, and their bytes are equal or never read.
func interchangeable(a, b *call) bool {
	if a.answered || b.answered || a.Kind != history.Append || b.Kind != history.Append {
		return false
	}
	if a.Token != b.Token || a.Lock != b.Lock || a.File != b.File || len(a.Data) != len(b.Data) {
		return false
	}
	return bytes.Equal(a.Data, b.Data) || !a.read && !b.read
}
