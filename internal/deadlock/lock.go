package deadlock

// These types have what the search reads of the API's messages, whose fields have the same names.
// Packages in internal must not import the API, so LockOf knows the messages only by their getters.

// Lock is a lock that has waiters.
type Lock struct {
	Name    string
	Permits uint64
	Pool    *Pool // nil if the lock is not a pool
	Holders []*Holder
	Waiters []*Waiter
}

// Pool says which slots are in service.
type Pool struct {
	Size     uint64
	Disabled []uint64 // ascending
	Named    bool
}

// Mode has the values of the API's enum.
type Mode int32

const (
	Exclusive Mode = iota
	Shared
)

// Holder is a hold of a lock.
type Holder struct {
	Session, Token        uint64
	Label, Who            string
	Mode                  Mode
	Weight                uint64
	Slots                 []SlotRange
	Granted, HoldDeadline uint64
	Revoked, Kept         bool
}

// SlotRange is a run of consecutive slots.
type SlotRange struct{ First, Count uint64 }

// Waiter is an entry in a lock's queue.
type Waiter struct {
	Session, Sequence   uint64
	Label, Who          string
	Mode                Mode
	Weight, SlotsBelow  uint64
	Since, WaitDeadline uint64
	Replaces            uint64
	Matches             []byte
}
