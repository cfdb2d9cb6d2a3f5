package architecture

// deterministic lists the packages that behave as functions of their inputs. Most run in the simulator.
var deterministic = paths{
	"dlm/core/...", "dlm/replica/...", "dlm/wal", "dlm/wal/vfs", "dlm/client/engine/...", "dlm/client/internal/fleet",
	"dlm/internal/acl", "dlm/internal/fleetvalue", "dlm/internal/inventory", "dlm/internal/jwttext", "dlm/internal/memberid",
	"dlm/internal/peersecret", "dlm/internal/shell", "dlm/internal/slew",
	"dlm/netsim", "dlm/sim", "dlm/sim/history", "dlm/sim/internal/...", "dlm/sim/plan", "dlm/sim/simdisk", "dlm/sim/spec",
	"dlm/sim/trace",
	"dlm/cmd/dlm/internal/process/jobend", "dlm/cmd/dlm/internal/process/jobowner", "dlm/cmd/dlm/internal/hold/slotmark",
}

// pureLibraries is what deterministic packages may import besides each other and pureStd.
var pureLibraries = paths{api, protobuf, raft + "/..."}

const (
	calendar      = "the dates of tokens are converted in UTC, and read from no clock"
	twoGoroutines = "the log side and the file side of a Store are called from two goroutines"
)

// exceptions lists the imports and single names that a deterministic package may use all the same, and why.
var exceptions = map[string]map[string]string{
	"dlm/wal":                               {"sync": twoGoroutines, "sync/atomic": twoGoroutines},
	"dlm/internal/jwttext":                  {"regexp": "a match depends only on the text"},
	"dlm/cmd/dlm/internal/process/jobowner": {"regexp": "a match depends only on the text"},
	"dlm/internal/acl": {
		"time.Time": calendar, "time.Unix": calendar, "time.ParseInLocation": calendar, "time.UTC": calendar,
		"time.RFC3339": calendar, "time.DateOnly": calendar,
	},
}

// pureStd is what pure packages may import from the standard library. It is a list of what is allowed, so that a package
// which is new or was not thought of is a decision. To extend it, be sure that what you add behaves as a function of its
// arguments in every process.
var pureStd = []string{
	"bytes", "cmp", "container/heap", "container/list", "crypto/sha256", "crypto/subtle", "encoding/base64", "encoding/binary", "encoding/hex", "encoding/json", "errors",
	"fmt", "hash", "hash/crc32", "hash/crc64", "hash/fnv", "io", "io/fs", "iter", "maps", "math", "math/bits", "math/rand",
	"math/rand/v2", "path", "slices", "sort", "strconv", "strings", "time", "unicode", "unicode/utf8",
}

// impureReasons says what is wrong with the packages that people reach for.
var impureReasons = map[string]string{
	"context":      "its deadlines are wall clock, its cancellation a channel",
	"crypto/rand":  "randomness that no seed repeats; take the generator that the caller passes",
	"hash/maphash": "its seed differs in every process",
	"log":          "it writes to standard error with the wall clock's time; return what happened to the caller",
	"log/slog":     "it reads the wall clock; return what happened to the caller, who logs",
	"math/rand":    "its global generator is shared and seeded by nobody",
	"net":          "the network belongs to the shell; return frames as effects",
	"os":           "the operating system belongs to the shell; files go through vfs",
	"reflect":      "it reaches maps in their random order",
	"runtime":      "what it answers differs from process to process",
	"sync":         "there is one goroutine; a lock would hide a second one",
	"sync/atomic":  "there is one goroutine; an atomic would hide a second one",
	"syscall":      "the operating system belongs to the shell",
	"unsafe":       "addresses differ from process to process",
	"google.golang.org/protobuf/encoding/protojson": "its output is made unstable on purpose: it differs between two builds",
	"google.golang.org/protobuf/encoding/prototext": "its output is made unstable on purpose: it differs between two builds",
}

// pureNames are the only names that pure packages may use of packages that also hold impure ones.
var pureNames = map[string]struct {
	names []string
	why   string
}{
	"time": {
		[]string{"Duration", "Nanosecond", "Microsecond", "Millisecond", "Second", "Minute", "Hour", "ParseDuration"},
		"time is passed in: local clock readings are a time.Duration named now, stamps are uint64 nanoseconds",
	},
	"math/rand": {
		[]string{"New", "NewSource", "NewZipf", "Rand", "Source", "Source64", "Zipf"},
		"global randomness repeats from no seed; take the generator that the caller passes",
	},
	"math/rand/v2": {
		[]string{"New", "NewPCG", "NewChaCha8", "NewZipf", "Rand", "Source", "PCG", "ChaCha8", "Zipf"},
		"global randomness repeats from no seed; take the generator that the caller passes",
	},
}

// impureNames are single names of packages that are harmless otherwise.
var impureNames = map[string]map[string]string{
	"fmt": {
		"Print": "it writes to standard output", "Printf": "it writes to standard output", "Println": "it writes to standard output",
		"Scan": "it reads standard input", "Scanf": "it reads standard input", "Scanln": "it reads standard input",
	},
	"maps": {"All": mapOrder, "Keys": mapOrder, "Values": mapOrder},
}

const (
	mapOrder   = "a map's order differs from run to run; go through the sorted helper in " + sortedFile
	sortedFile = "sorted.go"
	// sortedLines keeps the one file that may range over maps too small to hold anything else.
	sortedLines = 40
)
