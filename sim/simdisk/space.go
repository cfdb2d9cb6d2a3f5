package simdisk

import (
	"cmp"
	"fmt"
	"path"

	"dlm/wal/vfs"
)

// unlimitedFree is the free space that a disk without a limit reports.
const unlimitedFree = 1 << 40

// SetFree sets the free space to n bytes. Files occupy whole sectors. -1 removes the limit.
func (d *Disk) SetFree(n int64) {
	d.fillAfter = -1
	if n < 0 {
		d.capacity = -1
		return
	}
	d.capacity = d.used() + n
}

// SetSize limits the bytes and the inodes of all files. 0 = no limit.
func (d *Disk) SetSize(bytes int64, inodes int) {
	d.capacity, d.inodes = cmp.Or(bytes, -1), inodes
}

// Grow raises each of those limits to at least the given one.
func (d *Disk) Grow(bytes int64, inodes int) {
	if d.capacity >= 0 {
		d.capacity = max(d.capacity, bytes)
	}
	if d.inodes > 0 {
		d.inodes = max(d.inodes, inodes)
	}
}

func (d *Disk) freeInodes() int64 {
	if d.inodes == 0 {
		return unlimitedFree
	}
	free := d.inodes
	for _, dir := range sortedKeys(d.dirs) {
		free -= len(d.dirs[dir].names)
	}
	return int64(max(free, 0))
}

// FillAfter fills the disk, as another program might, after n more operations have allocated space
// for files in dir.
func (d *Disk) FillAfter(n int, dir string) { d.fillAfter, d.fillDir = n, path.Clean(dir) }

// CopyOnWrite makes overwrites need free space too, as on btrfs or in a file with shared blocks.
func (d *Disk) CopyOnWrite(on bool) { d.copyOnWrite = on }

// Limited reports whether the disk's space is limited.
func (d *Disk) Limited() bool { return d.capacity >= 0 }

// Free returns the free space in bytes.
func (d *Disk) Free() int64 {
	if d.capacity < 0 {
		return unlimitedFree
	}
	return max(d.capacity-d.used(), 0)
}

func (d *Disk) used() (n int64) {
	for _, dir := range sortedKeys(d.dirs) {
		for _, name := range sortedKeys(d.dirs[dir].names) {
			n += allocatedBytes(len(d.dirs[dir].names[name].cache))
		}
	}
	return n
}

// reusesRemovedSpace reports whether the files whose removal is not synced would no longer fit. A file
// system commits a removal before it hands out the blocks again.
func (d *Disk) reusesRemovedSpace() bool {
	var removed int64
	for _, dir := range sortedKeys(d.dirs) {
		removed += d.dirs[dir].removedBytes()
	}
	return removed > d.Free()
}

func allocatedBytes(size int) int64 { return int64(size+sectorSize-1) / sectorSize * sectorSize }

// allocate returns the size to which a file can grow, at most the requested size. It also advances
// the countdown of FillAfter.
func (d *Disk) allocate(n *inode, size int) int {
	if d.countsTowardFill(n, size) && countDown(&d.fillAfter) {
		d.SetFree(0)
	}
	if d.capacity < 0 || size <= len(n.cache) {
		return size
	}
	return min(size, int(allocatedBytes(len(n.cache))+d.Free()))
}

// countsTowardFill reports whether growing a file to size is an allocation that FillAfter counts.
func (d *Disk) countsTowardFill(n *inode, size int) bool {
	grows := allocatedBytes(size) > allocatedBytes(len(n.cache))
	return d.fillAfter >= 0 && grows && path.Dir(d.nameOf(n)) == d.fillDir
}

func noSpace(what string) error { return fmt.Errorf("%w: %s", vfs.ErrNoSpace, what) }
