package container

// Recycler reuses records, so that a table of steady size does not allocate them.
type Recycler[T any] struct{ spare []*T }

const maxSpare = 4096

func (p *Recycler[T]) Get() *T {
	n := len(p.spare)
	if n == 0 {
		return new(T)
	}
	x := p.spare[n-1]
	p.spare = p.spare[:n-1]
	return x
}

// Put zeroes a record and keeps it for reuse. Nothing may refer to it any more.
func (p *Recycler[T]) Put(x *T) {
	if len(p.spare) < maxSpare {
		*x = *new(T)
		p.spare = append(p.spare, x)
	}
}
