// Package protocol defines the JSON lines between the conformance runner and a driver.
//
// test/conformance/README.md describes the commands that any driver can get. The scenarios about one
// language add these:
//
//	op       fields               what the driver does, and replies
//	acquire  hold                 uses that hold's lock object again. Python runs all such commands in
//	                              one thread
//	block    hold, gil            replies, and blocks its event loop or keeps the GIL until it has
//	                              read a byte from descriptor 3; then at once replies again: held,
//	                              which is also set if the signal of the loss is not
//	fork     hold                 forks a child that leaves the lock's block, uses the client for
//	                              another lock, and exits normally: held, as the child saw it
//	share    hold                 enters the same lock object in another thread or task: token
//	intrude  hold                 in another thread or task, fails to acquire the same lock object, and
//	                              releases it all the same
//	misbehave text                makes log handlers block ("blocked-log"), starts four computing threads
//	                              ("busy-threads"), stops them (""), or replaces the clocks and timers
//	                              as a test framework does ("frozen-clock")
//	interrupt client, lock, ttl   takes many locks with this prefix, while a signal handler raises
//	                              exceptions at random moments. Java interrupts threads and cancels futures
//	relock   client, lock, ttl    in one Java thread, locks, waits for the loss, asks the lock whether it is
//	                              held, and without an unlock locks again and unlocks: held, and both tokens
//	reenter  client, lock, ttl    in one Java thread, locks, waits for the loss, and tries to lock twice more.
//	                              A release with this command's ID makes that thread unlock
//	timed_get client, lock, ttl,  calls Java's get with the timeout in wait, on the future of an asynchronous
//	         wait, text           "acquire", or on a "dependent" stage; fails with busy
//	running  hold                 held: whether the block of a "stubborn" acquire still runs
//	watch    client, lock, number begins Go's watch of this prefix at this position: the names in its first
//	                              news as files, held if that is a complete listing, and its position as offset
//
// With USE_FAKE set, or in Java's FakeDriver, the clients are those of one in-memory fake, which also
// has these commands without a client:
//
//	lookup   lock                 holders and waiters, as labels
//	revoke   lock                 revokes it
//	expire   lock                 lets its holders lose it
//	resize   lock, number         defines a pool, or sets its size
//	apply    lock, inventory      defines a pool of named slots, or replaces its names and attributes
//	disable  lock, number         disables a slot of the pool
//	enable   lock, number         enables it
//	remove   lock                 removes the pool
//	read     lock                 the content of the file with this name: value
//	begin_outage, end_outage      makes the fake unavailable, and available again
package protocol

// Command is one line to a driver.
type Command struct {
	ID       int    `json:"id"`
	Op       string `json:"op"`
	Client   int    `json:"client,omitempty"`
	Hold     int    `json:"hold,omitempty"`
	Observer int    `json:"observer,omitempty"`
	Servers  string `json:"servers,omitempty"`
	Label    string `json:"label,omitempty"`
	File     string `json:"file,omitempty"`
	Text     string `json:"text,omitempty"`
	Number   uint64 `json:"number,omitempty"`
	GIL      bool   `json:"gil,omitempty"`
	Token    uint64 `json:"token,omitempty,string"`

	// RetryFor is the time after which the calls of a new client give up, in seconds.
	RetryFor float64 `json:"retry_for,omitempty"`

	Inventory []Slot `json:"inventory,omitempty"`

	Texts []string          `json:"texts,omitempty"`
	Env   map[string]string `json:"env,omitempty"`
	Then  *Command          `json:"then,omitempty"`
	Request
}

// Request has the fields of an acquire. Durations are in seconds.
type Request struct {
	Lock      string   `json:"lock,omitempty"`
	Also      []string `json:"also,omitempty"`
	TTL       float64  `json:"ttl,omitempty"`
	Wait      *float64 `json:"wait,omitempty"` // absent: no limit; 0: try
	Shared    bool     `json:"shared,omitempty"`
	Permits   uint64   `json:"permits,omitempty"`
	Pool      bool     `json:"pool,omitempty"`
	Weight    uint64   `json:"weight,omitempty"`
	AtLeast   float64  `json:"at_least,omitempty"` // the minimum hold time
	HoldLimit float64  `json:"hold_limit,omitempty"`
	LockDelay float64  `json:"lock_delay,omitempty"`
	// Select is a selector, and comes with Pool. An empty one is passed to the library too.
	Select *string `json:"select,omitempty"`
	// Background has the library release the lock without waiting.
	Background bool `json:"release_in_background,omitempty"`
	// Manual takes the lock with a call, and not with a block or a callback. Go and Java ignore it.
	Manual bool `json:"manual,omitempty"`
	// Guarded makes Go take the lock with Client.Do, in the client's own session, which has the
	// default TTL. The other drivers ignore it.
	Guarded bool `json:"guarded,omitempty"`
	// Style makes Python take the lock in another way. Its release is the usual one.
	//
	//	stubborn   in an asyncio block that ignores a loss
	//	deputy     in a thread that is started after a failed try, whose caller then releases all the same
	//	generator  by decorating a generator function, and starting the generator
	//	manager    by decorating a function under @contextmanager, and entering its result
	Style string `json:"style,omitempty"`
	// Options are passed to the library unchecked. Go ignores them.
	Options map[string]any `json:"options,omitempty"`
	// Lead campaigns with the library's election API, and is the value that observers see.
	Lead string `json:"lead,omitempty"`
	// Cancellable announces a cancel. Blocking Python can interrupt only its main thread, so a
	// process has at most one such acquire at a time.
	Cancellable bool `json:"cancellable,omitempty"`
}

// Slot is a named slot.
type Slot struct {
	Number     uint64            `json:"number,omitempty"`
	Name       string            `json:"name"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Dirty      bool              `json:"dirty,omitempty"`
}

// Reply is one line from a driver.
type Reply struct {
	ID      int    `json:"id"`
	Error   Error  `json:"error,omitempty"`
	Message string `json:"message,omitempty"`
	Token   uint64 `json:"token,omitempty,string"`
	Value   string `json:"value,omitempty"`
	Held    bool   `json:"held,omitempty"`
	Offset  uint64 `json:"offset,omitempty"`

	Slots   []uint64 `json:"slots,omitempty"`
	Holders []string `json:"holders,omitempty"`
	Waiters []string `json:"waiters,omitempty"`
	Files   []string `json:"files,omitempty"`
	Offsets []uint64 `json:"offsets,omitempty"`
	Tokens  []string `json:"tokens,omitempty"` // decimal

	NamedSlots   []Slot   `json:"named_slots,omitempty"`
	Capabilities []string `json:"capabilities,omitempty"`
}

// Error classifies a library's error by its type, never by its text.
type Error string

// Busy covers a failed try and a wait that timed out. Refused is a failed authentication.
const (
	Busy        Error = "busy"
	Cancelled   Error = "cancelled"
	Lost        Error = "lost"
	Unavailable Error = "unavailable"
	Refused     Error = "refused"
	TooOld      Error = "too_old"
	Invalid     Error = "invalid"
	NotFound    Error = "not_found"
	Other       Error = "other"
)
