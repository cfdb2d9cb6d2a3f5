package architecture

import (
	"slices"
	"strings"
)

// paths is a list of import paths. One that ends in /... also covers everything below it.
type paths []string

func (list paths) cover(path string) bool {
	return slices.ContainsFunc(list, func(pattern string) bool {
		tree, isTree := strings.CutSuffix(pattern, "/...")
		return path == tree || isTree && strings.HasPrefix(path, tree+"/")
	})
}

const (
	api      = "dlm/api/dlm/v1"
	shared   = "dlm/internal/..."
	lazy     = "dlm/internal/lazy"
	protobuf = "google.golang.org/protobuf/..."
	grpc     = "google.golang.org/grpc"
	status   = "google.golang.org/genproto/googleapis/rpc/..."
	raft     = "go.etcd.io/raft/v3"
	system   = "golang.org/x/sys/..."
)

// layer says what some packages may import, besides each other and the standard library.
type layer struct {
	packages paths
	imports  paths
	why      string
}

// layers runs from the bottom up. A package belongs to the first layer that covers it.
var layers = []layer{
	{
		packages: paths{api},
		imports:  paths{protobuf, "github.com/planetscale/vtprotobuf/protohelpers"},
		why:      "everything imports the messages, and their stubs are apart to keep gRPC out of the core",
	},
	{
		packages: paths{api + "/dlmv1grpc", "dlm/wire", shared},
		imports:  paths{api, protobuf, grpc + "/...", status, system},
		why:      "servers and clients share it, so it knows neither",
	},
	{
		packages: paths{"dlm/core/..."},
		imports:  paths{api, shared, protobuf},
		why:      "the lock table must not know how entries are stored, replicated or sent",
	},
	{
		packages: paths{"dlm/wal/..."},
		imports:  paths{shared, raft + "/raftpb", system},
		why:      "the log stores entries as bytes, and must not know what they mean",
	},
	{
		packages: paths{"dlm/replica/..."},
		imports:  paths{api, shared, "dlm/core", "dlm/wal/...", protobuf, raft + "/..."},
		why:      "a member returns frames and disk tasks, which its shell carries out",
	},
	{
		packages: paths{"dlm/grpcserver/..."},
		imports: paths{
			api + "/...", shared, "dlm/wire", "dlm/core", "dlm/wal/...", "dlm/replica/...",
			protobuf, grpc + "/...", status, system, "github.com/go-jose/go-jose/...", "github.com/prometheus/client_golang/...",
		},
		why: "the server's shell must not reach past the replica into Raft, nor know clients or the simulator",
	},
	{
		packages: paths{"dlm/client/..."},
		imports:  paths{api + "/...", shared, "dlm/wire", protobuf, grpc + "/...", system},
		why:      "applications import the client, so it must not bring the server along",
	},
	{
		packages: paths{
			"dlm/netsim", "dlm/sim/spec", "dlm/sim/simdisk", "dlm/sim/history", "dlm/sim/linear", "dlm/sim/internal/observe",
			"dlm/sim/internal/digest", "dlm/sim/internal/model", "dlm/sim/internal/probe", "dlm/sim/internal/check",
		},
		imports: paths{api, "dlm/core", "dlm/wal", "dlm/wal/vfs", protobuf, raft + "/raftpb", "github.com/anishathalye/porcupine"},
		why:     "checkers see observations, and cannot reach the replica, the engine or the machines",
	},
	{
		packages: paths{"dlm/sim/..."},
		imports: paths{
			api, shared, "dlm/netsim", "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/replica/...", "dlm/client/engine",
			protobuf, raft + "/raftpb",
		},
		why: "the simulator replaces the shells",
	},
	{
		packages: paths{"dlm/cmd/...", "dlm/dlmtest", "dlm/loadgen"},
		imports: paths{
			api, shared, "dlm/client", "dlm/grpcserver/...", "dlm/replica/admission", "dlm/wal", "dlm/wal/osfs",
			"dlm/test/kit/rig", // for the goal programs
			protobuf, grpc + "/...", system,
			"github.com/spf13/...", "go.yaml.in/yaml/v3", "github.com/HdrHistogram/hdrhistogram-go",
		},
		why: "programs are thin: they start the server's shell or use the client",
	},
}

// harnesses may import anything.
var harnesses = paths{"dlm/test/..."}

const supervisor = "dlm/cmd/dlm/internal/process/supervise"

// jobRunners are the only packages that may import the supervisor.
var jobRunners = paths{
	"dlm/cmd/dlm/internal/command/job",
	"dlm/cmd/dlm/internal/hold/enclosing", // it admits nested commands to a job
	"dlm/cmd/dlm/internal/program",        // it starts the watchdog
}

// rule is all that applies to one package.
type rule struct {
	layer
	pkg    string
	pure   bool
	except map[string]string // see exceptions
}

// ruleFor returns false for a package that is in no layer.
func ruleFor(pkg string) (rule, bool) {
	for _, l := range layers {
		if l.packages.cover(pkg) {
			return rule{layer: l, pkg: pkg, pure: deterministic.cover(pkg), except: exceptions[pkg]}, true
		}
	}
	return rule{}, false
}
