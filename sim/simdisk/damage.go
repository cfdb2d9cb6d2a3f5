package simdisk

import (
	"bytes"
	"fmt"
	"path"
	"slices"
)

// Damage records a corruption of synced bytes, and their original content.
type Damage struct {
	File   string // path
	Offset int64  // of the first corrupt byte

	n         *inode
	good, bad []byte // from Offset on
	remains   []bool // for each byte: it is corrupt and has not been overwritten
	retired   bool   // undone, or replaced by a copy
}

// Damage replaces synced bytes, as bit rot or a misdirected write does. Unless cached is set, only
// the medium changes, and readers see the corruption after the next power cut.
func (d *Disk) Damage(name string, offset int64, bad []byte, cached bool) (*Damage, error) {
	n, err := d.find("damage", name)
	if err != nil {
		return nil, err
	}
	from, to := int(offset), int(offset)+len(bad)
	if from < 0 || len(bad) == 0 || to > min(len(n.cache), len(n.medium)) || !n.synced(from, to) {
		return nil, fmt.Errorf("simdisk: damage to [%d, %d) of %s, which has %d bytes, or they are not synced",
			from, to, name, len(n.cache))
	}
	for _, other := range n.damage {
		if other.Live() && int(other.Offset) < to && from < int(other.Offset)+len(other.remains) {
			return nil, fmt.Errorf("simdisk: damage to [%d, %d) of %s, which is damaged there already", from, to, name)
		}
	}
	g := &Damage{
		File: path.Clean(name), n: n, good: slices.Clone(n.medium[from:to]), bad: slices.Clone(bad),
		remains: make([]bool, len(bad)),
	}
	first := -1
	for i := range bad {
		g.remains[i] = g.bad[i] != g.good[i]
		if g.remains[i] && first < 0 {
			first = i
		}
	}
	if first < 0 {
		return nil, fmt.Errorf("simdisk: damage to [%d, %d) of %s that changes nothing", from, to, name)
	}
	g.good, g.bad, g.remains, g.Offset = g.good[first:], g.bad[first:], g.remains[first:], offset+int64(first)
	copy(n.medium[from:], bad)
	if cached {
		copy(n.cache[from:], bad)
	} else {
		n.hidden = true
	}
	n.damage = append(n.damage, g)
	return g, nil
}

// Synced reports whether the bytes [from, to) of a file are durable.
func (d *Disk) Synced(name string, from, to int64) bool {
	n, err := d.find("damage", name)
	return err == nil && from >= 0 && int(to) <= min(len(n.cache), len(n.medium)) && n.synced(int(from), int(to))
}

// Bytes returns a copy of a file's content as readers see it.
func (d *Disk) Bytes(name string) []byte {
	n, err := d.find("look at", name)
	if err != nil {
		return nil
	}
	return slices.Clone(n.cache)
}

// Name returns the current path of the corrupt file, or "" if it was removed.
func (g *Damage) Name(d *Disk) string { return d.nameOf(g.n) }

// Last returns the offset of the last corrupted byte.
func (g *Damage) Last() int64 {
	for i := len(g.remains) - 1; i > 0; i-- {
		if g.bad[i] != g.good[i] {
			return g.Offset + int64(i)
		}
	}
	return g.Offset
}

// Live reports whether any of the corruption remains on the medium.
func (g *Damage) Live() bool { return slices.Contains(g.remains, true) }

// Seen reports whether readers see any of the corruption.
func (g *Damage) Seen() bool {
	for i, left := range g.remains {
		if at := int(g.Offset) + i; left && at < len(g.n.cache) && g.n.cache[at] == g.bad[i] {
			return true
		}
	}
	return false
}

// Copied detects that the file's user has read the corrupt bytes in [from, to) and rewritten them, in
// place or in a new file of the same name. It returns a record of the copy, which replaces g. It
// returns nil if there is no copy, if any of those bytes has changed, or after Undo.
func (d *Disk) Copied(g *Damage, from, to int64) *Damage {
	n, err := d.find("look at", g.File)
	from, to = max(from, g.Offset), min(to, g.Offset+int64(len(g.bad)))
	if err != nil || g.retired || from >= to || int(to) > len(n.cache) {
		return nil
	}
	is, was := g.bad[from-g.Offset:to-g.Offset], g.good[from-g.Offset:to-g.Offset]
	if bytes.Equal(is, was) || !bytes.Equal(n.cache[from:to], is) {
		return nil
	}
	c := &Damage{File: g.File, Offset: from, n: n, good: was, bad: is, remains: make([]bool, len(is))}
	for i := range is {
		c.remains[i] = is[i] != was[i]
	}
	n.damage = append(n.damage, c)
	g.retired = true
	return c
}

// Undo repairs the remaining corruption.
func (g *Damage) Undo() {
	g.retired = true
	for i, left := range g.remains {
		at := int(g.Offset) + i
		if left && at < len(g.n.medium) {
			g.n.medium[at] = g.good[i]
		}
		if left && at < len(g.n.cache) {
			g.n.cache[at] = g.good[i]
		}
		g.remains[i] = false
	}
}

// Mend repairs the remaining corruption in b, a copy of the file's content.
func (g *Damage) Mend(b []byte) {
	for i, left := range g.remains {
		if at := int(g.Offset) + i; left && at < len(b) {
			b[at] = g.good[i]
		}
	}
}

// overwritten records that the file's user has replaced any corruption in [from, to).
func (n *inode) overwritten(from, to int) {
	for _, g := range n.damage {
		for at := max(from, int(g.Offset)); at < min(to, int(g.Offset)+len(g.remains)); at++ {
			g.remains[at-int(g.Offset)] = false
		}
	}
}

// stored updates the corruption records after sector s of the medium was set to content.
func (n *inode) stored(s int, content []byte) {
	for _, g := range n.damage {
		for i, left := range g.remains {
			if at := int(g.Offset) + i - s*sectorSize; left && at >= 0 && at < sectorSize && content[at] != g.bad[i] {
				g.remains[i] = false
			}
		}
	}
}

func (n *inode) synced(from, to int) bool {
	for s := from / sectorSize; s*sectorSize < to; s++ {
		if s < len(n.sectorState) && n.sectorState[s] != clean {
			return false
		}
	}
	return n.lengthState == clean
}

func (d *Disk) nameOf(n *inode) string {
	for _, dir := range sortedKeys(d.dirs) {
		for _, name := range sortedKeys(d.dirs[dir].names) {
			if d.dirs[dir].names[name] == n {
				return path.Join(dir, name)
			}
		}
	}
	return ""
}
