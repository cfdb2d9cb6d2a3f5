package simdisk

// Op describes a mutating operation.
type Op struct {
	Kind string // create, remove, rename, syncdir, mkdir, write, truncate, sync
	Name string // the path; for a rename, the new path
}

// op is an Op whose name is resolved on demand.
type op struct {
	kind string
	name string
	n    *inode // of an open file, whose name may have changed since it was opened
}

func (d *Disk) resolve(o op) Op {
	name := o.name
	if o.n != nil {
		name = d.nameOf(o.n)
	}
	return Op{o.kind, name}
}

// notify reports a completed directory operation to Watch.
func (d *Disk) notify(kind, name string) {
	if d.Watch != nil {
		d.Watch(Op{kind, name})
	}
}

// Stopped returns the operation that StopAfter refused first since the last
// crash, and the last one before it. ok is false if it refused none.
func (d *Disk) Stopped() (before, refused Op, ok bool) {
	return d.resolve(d.last), d.resolve(d.refused), d.refused.kind != ""
}
