package architecture

import "strings"

// rule says what one package, or one tree of packages, may import.
type rule struct {
	// pkg is the import path; one that ends in /... covers everything below it. The first rule that fits counts.
	pkg string
	// why is said when the rule is broken.
	why string
	// ours and theirs are the allowed imports from this module and from others; those that end in / allow a tree. The
	// standard library is free, except for pure packages.
	ours, theirs []string
	// pure packages run inside the simulator.
	pure bool
	// except holds what a pure package may do all the same, and why: keys are import paths, or single names.
	except map[string]string
}

const (
	api      = "dlm/api/dlm/v1"
	stubs    = "dlm/api/dlm/v1/dlmv1grpc"
	protobuf = "google.golang.org/protobuf/"
	grpc     = "google.golang.org/grpc"
	raft     = "go.etcd.io/raft/v3"
	codec    = "github.com/planetscale/vtprotobuf/protohelpers"
	budget   = "dlm/grpcserver/internal/budget"
	samefile = "dlm/internal/samefile"
	slewed   = "dlm/internal/slew"
	steady   = "dlm/internal/steady"
	certs    = "dlm/internal/certs"
	reach    = "dlm/internal/reach"
	secrets  = "dlm/internal/peersecret"
	textfile = "dlm/internal/textfile"
	whole    = "dlm/internal/wholefile"
	holdend  = "dlm/internal/holdend"
	acl      = "dlm/internal/acl"
	named    = "dlm/internal/inventory"
	jobtoken = "dlm/internal/jobtoken"
	shell    = "dlm/internal/shell"
	jwttext  = "dlm/internal/jwttext"
	oidc     = "dlm/grpcserver/internal/oidc"
	founding = "dlm/internal/bootstrap"
	refusal  = "dlm/internal/refusal"
	labels   = "dlm/internal/label"
	deadlock = "dlm/internal/deadlock"
	memberid = "dlm/internal/memberid"
	lazy     = "dlm/internal/lazy"
	memnet   = "dlm/internal/memnet"
	testhook = "dlm/internal/testhook"
)

const calendar = "for the dates of tokens, which are converted in UTC and read from no clock"

// rules is the table of the layers, from the bottom up.
var rules = []rule{
	{
		pkg: api, why: "the vocabulary is imported by everything and so must import nothing; the services have a package of their own to keep gRPC out of the core",
		theirs: []string{protobuf, codec},
	},
	{
		pkg: stubs, why: "the service stubs know the messages and gRPC, nothing else",
		ours: []string{api}, theirs: []string{protobuf, grpc, grpc + "/"},
	},
	{
		pkg: "dlm/wire", why: "what carries messages over a connection knows neither who sends them nor what they mean",
		theirs: []string{protobuf, grpc + "/codes", grpc + "/status", "google.golang.org/genproto/googleapis/rpc/", "golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/core", why: "the lock table is a function of the log: it must not know how entries are stored, replicated or sent",
		ours: []string{api, acl, jwttext, named, "dlm/core/internal/"}, theirs: []string{protobuf}, pure: true,
	},
	{pkg: "dlm/core/internal/reject", why: "it is only a reason and a text", ours: []string{api}, pure: true},
	{
		pkg: "dlm/core/internal/history", why: "it stores records, and knows no lock or session",
		ours: []string{api, "dlm/core/internal/invariant"}, theirs: []string{protobuf}, pure: true,
	},
	{
		pkg: "dlm/core/internal/request", why: "its checks cannot read a lock or a session",
		ours: []string{api, named, "dlm/core/internal/reject"}, theirs: []string{protobuf}, pure: true,
	},
	{pkg: "dlm/core/internal/invariant", why: "it is only an error", pure: true},
	{
		pkg: "dlm/core/internal/container", why: "containers know nothing of locks",
		ours: []string{"dlm/core/internal/invariant"}, pure: true,
	},
	{
		pkg: "dlm/core/internal/permission", why: "the rules can be audited without the lock table and its messages",
		ours: []string{acl, "dlm/core/internal/container"}, pure: true,
	},
	{
		pkg: "dlm/wal/vfs", why: "the file system that is injected must not know who provides or uses it", pure: true,
	},
	{
		pkg: "dlm/wal/osfs", why: "the real file system knows the interface it provides, nothing of who uses it",
		ours: []string{"dlm/wal/vfs"}, theirs: []string{"golang.org/x/sys/unix", "golang.org/x/sys/windows"},
	},
	{
		pkg: "dlm/wal", why: "the log stores raft's entries as bytes and must not know what they mean; all its I/O goes through vfs",
		ours: []string{memberid, "dlm/wal/vfs"}, theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
		except: map[string]string{
			"sync":        "the log side and the file side of a Store are called from two goroutines",
			"sync/atomic": "the log side and the file side of a Store are called from two goroutines",
		},
	},
	{
		pkg: "dlm/replica", why: "a member is sans-I/O: frames and disk tasks are its outputs, gRPC and files are the shell's",
		ours: []string{memberid, api, "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/replica/backup", "dlm/replica/internal/"}, theirs: []string{protobuf, raft, raft + "/"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/placement", why: "the choice of voters is a function of what the leader knows",
		theirs: []string{raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/failure", why: "the failure detector counts ticks and messages; the node acts on its decisions",
		pure: true,
	},
	{
		pkg: "dlm/replica/internal/divergence", why: "hashes are compared as values; snapshots and messages belong to the node",
		ours: []string{api, "dlm/core"}, theirs: []string{raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/rollback", why: "it judges votes and acknowledgements by the log; the node sends and steps messages",
		ours: []string{memberid, api, "dlm/core"}, theirs: []string{raft, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/checkpoint", why: "it schedules checkpoints by a description of the log; the node takes the snapshots",
		pure: true,
	},
	{
		pkg: "dlm/replica/internal/handover", why: "it times the steps; the node carries them out",
		pure: true,
	},
	{
		pkg: "dlm/replica/internal/commitprobe", why: "it forwards probes by the member's own log; placement decides what they mean",
		ours: []string{api, "dlm/replica/internal/placement"}, theirs: []string{raft}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/capacity", why: "it adds up appends and reports; the node measures the disk",
		ours: []string{"dlm/core", "dlm/wal"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/filequeue", why: "it orders the file goroutine's jobs; the node delivers their results",
		ours: []string{
			api, "dlm/core", "dlm/wal", "dlm/replica/internal/capacity", "dlm/replica/internal/frontend", "dlm/replica/internal/repair",
		},
		pure: true,
	},
	{
		pkg: "dlm/replica/internal/space", why: "the disk's level is a function of measurements, and of the demand that the node passes in",
		ours:   []string{memberid, api, "dlm/core", "dlm/wal", "dlm/replica/internal/capacity", "dlm/replica/internal/filequeue"},
		theirs: []string{raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/catchup", why: "a download returns requests and writes; the node sends and performs them",
		ours: []string{api, "dlm/core", "dlm/wal", "dlm/replica/internal/repair", "dlm/replica/internal/capacity"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/repair", why: "a repair returns requests and writes; the node sends and performs them",
		ours: []string{api, "dlm/core", "dlm/wal"}, pure: true,
	},
	{
		pkg: "dlm/replica/internal/frontend", why: "the front end tracks requests, reads and frames; Raft and the disk are behind its Host interface",
		ours: []string{api, "dlm/core"}, theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/replica/backup", why: "a backup is bytes made of the lock table, and a store made of those: who sends and keeps them is the shell's business",
		ours: []string{"dlm/core", "dlm/wal", "dlm/wal/vfs"}, pure: true,
	},
	{
		pkg: "dlm/replica/relay", why: "who serves a connection is decided without bytes, clocks and goroutines, so that the simulator and the server's shell decide alike",
		pure: true,
	},
	{
		pkg: "dlm/replica/internal/stall", why: "a stall follows from clock readings and log indexes",
		pure: true,
	},
	{
		pkg: "dlm/grpcserver/stalltext", why: "the server and the command line describe a stall in the same words",
		ours: []string{memberid, api},
	},
	{pkg: "dlm/grpcserver/readiness", why: "dlm asks the question without linking the server"},
	{
		pkg: "dlm/grpcserver/offline", why: "dlm works on data directories without linking the server",
		ours: []string{
			api, "dlm/core", "dlm/grpcserver/internal/datadir", "dlm/grpcserver/readiness", "dlm/internal/acl",
			"dlm/replica", "dlm/replica/backup", "dlm/wal", "dlm/wal/osfs",
		},
	},
	{
		pkg: "dlm/replica/admission", why: "whether a data directory may serve is decided from hellos alone",
		ours: []string{memberid, api}, pure: true,
	},
	{
		pkg: "dlm/grpcserver/internal/transport", why: "peer connections move messages and hellos; the server decides what follows from them",
		ours: []string{memberid, api, "dlm/wire", "dlm/replica", "dlm/replica/admission", certs, secrets},
	},
	{
		pkg: "dlm/grpcserver/internal/pace", why: "it measures the scheduler, and knows nothing of the work that waits",
	},
	{
		pkg: "dlm/grpcserver/internal/gate", why: "a semaphore knows nothing of the work that it limits",
	},
	{
		pkg: "dlm/grpcserver/internal/ratelog", why: "a rate limit for log lines knows nothing of what they say",
	},
	{
		pkg: "dlm/grpcserver/internal/audit", why: "the audit log writes what it is told, and decides nothing",
		ours: []string{acl, "dlm/core", "dlm/grpcserver/internal/ratelog"},
	},
	{
		pkg: oidc, why: "the verifier knows tokens and issuers, but no connection",
		ours:   []string{acl, jwttext, textfile, "dlm/core", "dlm/wire", "dlm/grpcserver/internal/ratelog"},
		theirs: []string{"github.com/go-jose/go-jose/", grpc + "/", "github.com/prometheus/client_golang/"},
	},
	{pkg: "dlm/grpcserver/internal/eventlog", why: "it knows only the lock table's events", ours: []string{api, "dlm/core"}},
	{
		pkg: "dlm/grpcserver/internal/metrics", why: "metrics read the node, and know no connection",
		ours:   []string{api, "dlm/core", "dlm/replica", "dlm/grpcserver/internal/eventlog"},
		theirs: []string{"github.com/prometheus/client_golang/"},
	},
	{
		pkg: "dlm/grpcserver/web/internal/numbering", why: "it numbers requests to the lock table, and knows neither HTTP nor the node",
		ours: []string{api}, theirs: []string{grpc + "/status"},
	},
	{pkg: budget, why: "it counts bytes, and does not know whose they are"},
	{
		pkg: "dlm/grpcserver/internal/intake", why: "it decodes messages, and knows neither the node nor the port",
		ours: []string{api, budget}, theirs: []string{protobuf, grpc, grpc + "/"},
	},
	{
		pkg: "dlm/grpcserver/internal/outbox", why: "a send queue knows frames, and neither the node that fills it nor the connection that drains it",
		ours: []string{budget, api}, theirs: []string{grpc + "/codes", grpc + "/status"},
	},
	{
		pkg: "dlm/grpcserver/internal/datadir", why: "a data directory is created, opened and restored without the network",
		ours: []string{api, "dlm/core", "dlm/replica", "dlm/replica/backup", "dlm/wal", "dlm/wal/"}, theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/grpcserver/internal/listener", why: "the port classifies and authenticates connections; it knows neither the node nor the other members",
		ours: []string{budget, "dlm/grpcserver/internal/intake", api, refusal, "dlm/core", "dlm/wal", "dlm/wire", "dlm/grpcserver/internal/pace", acl, oidc, certs}, theirs: []string{grpc + "/", "golang.org/x/sys/unix", "github.com/prometheus/client_golang/"},
	},
	{
		pkg: "dlm/grpcserver/internal/forward", why: "forwarding follows the view that it is given, and never asks the node",
		ours:   []string{api, "dlm/wire", "dlm/replica/relay", "dlm/grpcserver/internal/gate", "dlm/grpcserver/internal/listener", "dlm/grpcserver/internal/transport"},
		theirs: []string{grpc + "/codes", grpc + "/status"},
	},
	{
		pkg: "dlm/grpcserver/internal/startup", why: "a start carries out the admission decisions, and serves no client",
		ours: []string{
			memberid, api, "dlm/replica", "dlm/replica/admission", "dlm/wal",
			"dlm/grpcserver/internal/datadir", "dlm/grpcserver/internal/ratelog", "dlm/grpcserver/internal/transport",
		},
		theirs: []string{protobuf},
	},
	{
		pkg: "dlm/grpcserver/...", why: "the server's shell runs a replica on a disk behind gRPC; it must not reach past the replica into raft, nor know clients or the simulator",
		ours:   []string{memberid, api, refusal, stubs, "dlm/wire", "dlm/replica", "dlm/replica/admission", "dlm/replica/backup", "dlm/replica/relay", "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/wal/osfs", "dlm/grpcserver/", certs, founding, secrets, slewed, steady, textfile, holdend, deadlock, named, testhook},
		theirs: []string{protobuf, raft + "/raftpb", grpc, grpc + "/", "google.golang.org/genproto/googleapis/rpc/", "golang.org/x/sync/errgroup", "golang.org/x/sys/unix", "github.com/prometheus/client_golang/"},
	},
	{
		pkg: "dlm/client/engine/...", why: "the engine decides and its callers do: the simulator drives the same code as the library",
		ours: []string{api, named, "dlm/client/engine/internal/"}, theirs: []string{protobuf}, pure: true,
	},
	{
		pkg: "dlm/client/internal/fleet", why: "a fleet's member decides here, and Client.Divide carries it out",
		ours: []string{api}, pure: true,
	},
	{
		pkg: "dlm/client/...", why: "applications import the client: it must not bring the server along",
		ours:   []string{api, stubs, "dlm/wire", "dlm/client/", acl, certs, deadlock, founding, jobtoken, jwttext, labels, named, reach, refusal, samefile, slewed, steady, testhook, textfile},
		theirs: []string{protobuf, grpc, grpc + "/", "golang.org/x/sync/errgroup", "golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/dlmtest", why: "tests of applications run the real server and the real client, as they are",
		ours: []string{"dlm/client", "dlm/grpcserver", memnet, testhook}, theirs: []string{grpc, grpc + "/"},
	},
	{
		pkg: "dlm/test/wholecluster", why: "it runs real servers and clients through their public API, on the simulator's disk; core, replica, offline and backup are for restoring and recovering onto that disk, testhook scales a limit to it, and certs and issuer make credentials",
		ours:   []string{api, "dlm/client", "dlm/grpcserver", "dlm/grpcserver/offline", "dlm/grpcserver/readiness", "dlm/sim/simdisk", "dlm/wal", "dlm/wal/vfs", "dlm/core", "dlm/replica", "dlm/replica/backup", "dlm/internal/testhook", certs, "dlm/test/kit/issuer"},
		theirs: []string{"pgregory.net/rapid"},
	},
	{
		pkg: "dlm/test/kit/browser", why: "what drives a browser knows no page",
	},
	{
		pkg: "dlm/test/kit/postgres", why: "what runs a database knows nothing of locks",
	},
	{
		pkg: "dlm/test/kit/selectorcases", why: "it reads a table for the tests of any layer",
	},
	{
		pkg: "dlm/test/kit/seeded", why: "a seed for rapid, and nothing else",
		ours: []string{"dlm/test/kit/testsize"}, theirs: []string{"pgregory.net/rapid"},
	},
	{
		pkg: certs, why: "certificates are made and judged without knowing for whom", ours: []string{textfile, whole},
	},
	{pkg: secrets, why: "which secrets match is a function of the text of their file", pure: true},
	{
		pkg: acl, why: "the text of the permissions is split in one way for the lock table, the client and the command line",
		ours: []string{jwttext, shell}, pure: true,
		except: map[string]string{
			"time.Time": calendar, "time.Unix": calendar, "time.ParseInLocation": calendar, "time.UTC": calendar,
			"time.RFC3339": calendar, "time.DateOnly": calendar,
		},
	},
	{pkg: shell, why: "it only quotes words", pure: true},
	{pkg: jwttext, why: "it only searches text", pure: true, except: map[string]string{"regexp": "a match depends only on the text"}},
	{pkg: "dlm/test/kit/children", why: "the tests of any package may import it"},
	{pkg: "dlm/test/kit/gobuild", why: "the tests of any package may import it"},
	{pkg: "dlm/test/kit/ports", why: "the tests of any package may import it"},
	{pkg: "dlm/test/kit/testsize", why: "the tests of any package may import it"},
	{pkg: "dlm/test/kit/issuer", why: "the mock must not share a fault with the verifier"},
	{
		pkg: refusal, why: "the server and the client encode a refusal's mark alike",
		theirs: []string{grpc + "/", "google.golang.org/genproto/googleapis/rpc/errdetails"},
	},
	{pkg: jobtoken, why: "the client and a nested dlm give an inherited token to the same servers", ours: []string{reach}},
	{pkg: memberid, why: "every program and message writes a member ID alike", pure: true},
	{pkg: holdend, why: "the command line and the HTTP API describe the end of a hold in the same words"},
	{pkg: whole, why: "it names a file, and does not know what is in it", theirs: []string{"golang.org/x/sys/unix"}},
	{pkg: samefile, why: "the client and the command line judge the pages of a read alike"},
	{pkg: textfile, why: "it reads a file, and does not know what the text means"},
	{
		pkg: "dlm/internal/slew", why: "what slewed timers mean for a deadline is arithmetic, for the shells and the simulator alike", pure: true,
	},
	{pkg: labels, why: "the client and the command line write labels in the forms that the deadlock search reads"},
	{pkg: deadlock, why: "the search is a function of the locks that the client, dlm or the web page has read", ours: []string{labels, named}},
	{pkg: named, why: "the lock table, the client and the command line match selectors in one way", pure: true},
	{
		pkg: "dlm/core/internal/claims", why: "the queue rule of named pools knows neither sessions nor messages",
		ours: []string{named, "dlm/core/internal/container"}, pure: true,
	},
	{pkg: lazy, why: "any package may import it"},
	{pkg: memnet, why: "it carries bytes, and does not know who sends them"},
	{pkg: testhook, why: "both the client and dlmtest import it"},
	{pkg: founding, why: "it has only the constants on which clients and servers agree for a bootstrap"},
	{pkg: reach, why: "it connects to an address, and does not know what listens there"},
	{
		pkg: "dlm/internal/steady", why: "a clock knows nobody who reads it",
		ours: []string{slewed}, theirs: []string{"golang.org/x/sys/unix", "golang.org/x/sys/windows"},
	},
	{
		pkg: "dlm/netsim", why: "virtual time and the network carry bytes and know nobody who sends them", pure: true,
	},
	{
		pkg: "dlm/sim/simdisk", why: "the simulated disk knows the interface it provides, nothing of who uses it",
		ours: []string{"dlm/wal/vfs"}, pure: true,
	},
	{
		pkg: "dlm/sim/history", why: "recorded histories are data: who records and who judges them meet here", pure: true,
	},
	{
		pkg: "dlm/sim/spec", why: "the parts of a plan are plain data",
		ours: []string{api, "dlm/netsim"},
		pure: true,
	},
	{
		pkg: "dlm/sim/plan", why: "it draws and validates plans, and takes the faults and the batch versions from their packages",
		ours: []string{api, "dlm/core", "dlm/netsim", "dlm/sim/spec", "dlm/sim/internal/fault"},
		pure: true,
	},
	{
		pkg: "dlm/sim", why: "the root only runs a plan, and decides nothing about the replica or the engine",
		ours:   []string{"dlm/netsim", "dlm/sim/spec", "dlm/sim/plan", "dlm/sim/history", "dlm/sim/trace", "dlm/sim/internal/observe", "dlm/sim/internal/model", "dlm/sim/internal/probe", "dlm/sim/internal/check", "dlm/sim/internal/machine", "dlm/sim/internal/workload", "dlm/sim/internal/fault"},
		pure:   true,
		except: map[string]string{"io": "for the seeded reader that Raft gets, and the writer of a trace"},
	},
	{
		pkg: "dlm/sim/internal/machine", why: "machines run the real replica and engine, and know neither their faults nor their checkers",
		ours:   []string{api, "dlm/netsim", "dlm/sim/spec", "dlm/sim/simdisk", "dlm/sim/trace", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/replica", "dlm/replica/relay", "dlm/client/engine", slewed},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/sim/internal/workload", why: "applications use their client machines, and know neither faults nor checkers",
		ours: []string{api, "dlm/netsim", "dlm/sim/spec", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/sim/internal/model", "dlm/sim/internal/probe", "dlm/sim/internal/machine", "dlm/client/engine"},
		pure: true,
	},
	{
		pkg: "dlm/sim/internal/fault", why: "faults act on machines, and never on the workload",
		ours:   []string{api, "dlm/netsim", "dlm/sim/spec", "dlm/sim/simdisk", "dlm/sim/trace", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/sim/internal/model", "dlm/sim/internal/probe", "dlm/sim/internal/check", "dlm/sim/internal/machine", "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/replica", "dlm/replica/backup"},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/sim/internal/observe", why: "observations must give no access to the replica, the engine or the machines",
		ours:   []string{api, "dlm/netsim", "dlm/sim/spec", "dlm/sim/simdisk", "dlm/core", "dlm/wal"},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/sim/internal/digest", why: "it hashes messages",
		ours: []string{api, "dlm/core"},
		pure: true,
	},
	{
		pkg: "dlm/sim/internal/model", why: "the reference model must not share code with the replica and the engine that it judges",
		ours:   []string{api, "dlm/sim/spec", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/core"},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/sim/internal/check", why: "checkers see observations, and cannot reach the replica, the engine or the machines",
		ours:   []string{api, "dlm/sim/spec", "dlm/sim/history", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/sim/internal/model", "dlm/sim/internal/probe", "dlm/core"},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
	},
	{
		pkg: "dlm/sim/internal/probe", why: "probes only count what they observe",
		ours: []string{api, "dlm/sim/simdisk", "dlm/sim/internal/observe", "dlm/core"},
		pure: true,
	},
	{
		pkg: "dlm/sim/trace", why: "recording must not change a run",
		ours:   []string{api, "dlm/netsim", "dlm/sim/spec", "dlm/sim/simdisk", "dlm/sim/internal/observe", "dlm/sim/internal/digest", "dlm/sim/internal/model", "dlm/core"},
		theirs: []string{protobuf, raft + "/raftpb"}, pure: true,
		except: map[string]string{"io": "for the writer of a trace"},
	},
	{
		pkg: "dlm/sim/...", why: "runners and reports of the simulator",
		ours:   []string{api, "dlm/netsim", "dlm/sim", "dlm/sim/", "dlm/core", "dlm/wal", "dlm/wal/vfs", "dlm/replica", "dlm/replica/backup", "dlm/replica/relay", "dlm/client/engine", textfile},
		theirs: []string{protobuf, raft, raft + "/", "pgregory.net/rapid", "github.com/anishathalye/porcupine", "golang.org/x/sync/errgroup"},
	},
	{
		pkg: "dlm/cmd/dlm/internal/config", why: "it reads and merges settings, and knows no subcommands or connections",
		ours: []string{"dlm/cmd/dlm/internal/config/yamlfile", jobtoken}, theirs: []string{"go.yaml.in/yaml/v3"},
	},
	{
		pkg: "dlm/cmd/dlm/internal/config/poolfile", why: "it reads and writes inventories, and knows no subcommands",
		ours: []string{"dlm/client", "dlm/cmd/dlm/internal/config/yamlfile", named}, theirs: []string{"go.yaml.in/yaml/v3"},
	},
	{
		pkg: "dlm/cmd/dlm/internal/config/yamlfile", why: "it reads YAML, and knows no file's keys",
		theirs: []string{"go.yaml.in/yaml/v3"},
	},
	{
		pkg: "dlm/cmd/dlm/internal/process/jobend", why: "the end of a job is a function of events and process tables; supervise reads and signals the processes",
		pure: true,
	},
	{
		pkg: "dlm/cmd/dlm/internal/hold/slotmark", why: "how a job leaves its slots is a function of events; enclosing and job report them",
		pure: true,
	},
	{
		pkg: "dlm/cmd/dlm/internal/process/supervise", why: "it runs a command under locks that are already held, and knows no flags or subcommands",
		ours: []string{"dlm/client", "dlm/cmd/dlm/internal/cli/exit", "dlm/cmd/dlm/internal/cli/stdio", "dlm/cmd/dlm/internal/process/jobend", "dlm/cmd/internal/human", slewed, steady}, theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/cmd/internal/goals", why: "the goal programs use what applications use, and the rig",
		ours: []string{api, "dlm/client", "dlm/test/kit/rig"}, theirs: []string{protobuf + "proto"},
	},
	{
		pkg: "dlm/cmd/server", why: "commands are thin: this one turns flags into the shell's options, and first looks around the data directory",
		ours:   []string{api, "dlm/grpcserver", "dlm/grpcserver/readiness", "dlm/cmd/internal/", "dlm/replica/admission", "dlm/wal", "dlm/wal/osfs", jwttext, secrets, textfile, whole},
		theirs: []string{"github.com/spf13/cobra", "github.com/spf13/cobra/doc", "github.com/spf13/pflag", "golang.org/x/sys/unix", grpc, grpc + "/"},
	},
	{
		pkg: "dlm/cmd/...", why: "commands are thin: they start the server's shell, use the client, or run the simulator, and reach below these for nothing",
		ours:   []string{memberid, api, "dlm/grpcserver", "dlm/grpcserver/", "dlm/client", "dlm/sim", "dlm/sim/", "dlm/loadgen", "dlm/cmd/", "dlm/wal/osfs", acl, certs, deadlock, shell, jobtoken, jwttext, labels, named, reach, refusal, samefile, secrets, slewed, steady, textfile, whole, holdend},
		theirs: []string{"github.com/spf13/cobra", "github.com/spf13/cobra/doc", "github.com/spf13/pflag", "golang.org/x/sys/unix", "golang.org/x/sync/errgroup", grpc, grpc + "/", protobuf},
	},
	{
		pkg: "dlm/loadgen", why: "a benchmark does what an application does: through the client library alone",
		ours: []string{"dlm/client"}, theirs: []string{"github.com/HdrHistogram/hdrhistogram-go"},
	},
	{
		pkg: "dlm/test/kit/rig", why: "what breaks the path between client and server knows the client and the wire, and servers only as processes",
		ours: []string{api, stubs, "dlm/wire", "dlm/client", certs, "dlm/test/kit/ports"}, theirs: []string{protobuf + "proto", grpc, grpc + "/"},
	},
	{
		pkg: "dlm/test/kit/acquirefields", why: "the tests of both the lock table and the engine use it",
		ours: []string{api}, theirs: []string{protobuf},
	},
	{
		pkg: "dlm/test/kit/powerfs", why: "the file system that forgets knows the interface it provides, nothing of who uses it",
		ours: []string{"dlm/wal/vfs"},
	},
	{
		pkg: "dlm/test/crashtest/server", why: "the server under test is the real one, with another file system",
		ours: []string{"dlm/grpcserver", "dlm/test/kit/powerfs", "dlm/wal/osfs"},
	},
	{
		pkg: "dlm/test/perf/bigbench", why: "a benchmark does what an application does, and knows servers only as processes",
		ours: []string{"dlm/client", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/perf/memory", why: "it sends what no library would, and knows servers only as processes",
		ours: []string{api, stubs, "dlm/wire", "dlm/client", "dlm/test/kit/rig"}, theirs: []string{protobuf, grpc, grpc + "/"},
	},
	{
		pkg: "dlm/test/perf/overload", why: "it loads as the benchmark does; its holders speak to the service without the library, which would hide a refusal",
		ours: []string{api, "dlm/loadgen", "dlm/test/kit/rig"}, theirs: []string{"github.com/HdrHistogram/hdrhistogram-go", "golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/test/chaos/seen", why: "it is built within the last release too",
	},
	{
		pkg: "dlm/test/chaos/worker", why: "it is built within the last release too, so it uses only what that has",
		ours: []string{"dlm/client", "dlm/test/chaos/seen"}, theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/test/chaos", why: "the chaos test uses what applications use, the rig, and the simulator's judge of histories",
		ours: []string{api, "dlm/client", "dlm/test/chaos/seen", "dlm/test/kit/ports", "dlm/test/kit/rig", "dlm/sim/history", "dlm/sim/linear"}, theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/test/conformance/drivers/go", why: "a driver uses only what applications use",
		ours: []string{"dlm/client", "dlm/test/conformance/protocol"},
	},
	{
		pkg: "dlm/test/conformance/...", why: "the proxy knows the messages, and no client library",
		ours: []string{api, "dlm/wire", "dlm/test/kit/ports"}, theirs: []string{"google.golang.org/protobuf/proto"},
	},
	{pkg: "dlm/test/container", why: "it has only tests, which know the server as an image"},
	{pkg: "dlm/test/page", why: "this package is a test only"},
	{pkg: "dlm/test/java", why: "it has only tests, which know the Java client as a jar"},
	{pkg: "dlm/test/frameworks", why: "it has only tests, which know the applications as processes"},
	{pkg: "dlm/test/demo", why: "it starts servers, and its jobs are applications", ours: []string{"dlm/client", "dlm/test/kit/rig"}},
	{pkg: "dlm/test/kube", why: "it has only tests, which know the chart as helm renders it"},
	{pkg: "dlm/test/kube/holder", why: "it is an application", ours: []string{"dlm/client"}},
	{pkg: "dlm/test/monitoring", why: "it has only tests, which know the server as a process"},
	{pkg: "dlm/test/recipes", why: "it has only tests, which run the manual's recipes as processes"},
	{pkg: "dlm/test/workloads", why: "it has only tests, which know the servers and clients as processes"},
	{pkg: "dlm/test/workloads/holder", why: "it is an application", ours: []string{"dlm/client"}},
	{
		pkg: "dlm/test/crashtest", why: "the crash test uses what applications use, and the rig",
		ours: []string{"dlm/client", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/perf/beside", why: "it measures the library as an application uses it, also in the last release",
		ours: []string{"dlm/client", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/perf/catchup", why: "its clients are applications, and its servers processes",
		ours: []string{"dlm/client", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/perf/divide", why: "its workers are applications, and its servers processes; it decodes what the workers send, to count it",
		ours: []string{api, "dlm/client", "dlm/wire", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/perf/fleet", why: "it is only the command line of the kit",
		ours: []string{"dlm/test/kit/fleet"},
	},
	{
		pkg: "dlm/test/kit/fleet", why: "its clients are applications, and its servers processes; its crowd only connects, without the library",
		ours: []string{api, "dlm/client", "dlm/wire", certs, "dlm/test/kit/delaynet", "dlm/test/kit/rig"}, theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/test/perf/failover", why: "its clients are applications, and its servers processes",
		ours: []string{"dlm/test/kit/gap"},
	},
	{
		pkg: "dlm/test/kit/gap", why: "what is measured of one lock service can be measured of another",
		ours: []string{"dlm/client", "dlm/test/kit/delaynet", "dlm/test/kit/rig"},
	},
	{
		pkg: "dlm/test/kit/delaynet", why: "the delayed network moves packets, and knows no program", theirs: []string{"golang.org/x/sys/unix"},
	},
	{
		pkg: "dlm/test/docs", why: "this package is a test only",
	},
	{
		pkg: "dlm/test/endings", why: "this package is tests only, of the public API",
	},
	{
		pkg: "dlm/test/disktest", why: "this package is tests only, of the server as a process",
	},
	{
		pkg: "dlm/test/compat", why: "this package is tests only",
	},
	{
		pkg: "dlm/test/compat/libraries/job", why: "it is built with the Go library of the last release",
		ours: []string{"dlm/client"},
	},
	{
		pkg: "dlm/test/compat/record", why: "it is built within the release that it records",
		ours: []string{api, stubs, "dlm/grpcserver"}, theirs: []string{protobuf, grpc, grpc + "/"},
	},
	{
		pkg: "dlm/test/perf/costs", why: "this package is tests only",
	},
	{
		pkg: "dlm/test/architecture", why: "this package is a test only",
	},
	{
		pkg: "dlm/test/install", why: "this package is a test only",
	},
	{
		pkg: "dlm/test/mutants", why: "it changes the sources and runs their tests, so it must not be built from them",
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

// ruleFor finds the rule of a package.
func ruleFor(pkg string) (rule, bool) {
	for _, r := range rules {
		if tree, isTree := strings.CutSuffix(r.pkg, "/..."); r.pkg == pkg || isTree && (pkg == tree || strings.HasPrefix(pkg, tree+"/")) {
			return r, true
		}
	}
	return rule{}, false
}

func allowed(list []string, path string) bool {
	for _, a := range list {
		if a == path || strings.HasSuffix(a, "/") && strings.HasPrefix(path, a) {
			return true
		}
	}
	return false
}
