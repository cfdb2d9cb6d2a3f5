package exit

import (
	"maps"
	"slices"
	"strconv"

	"dlm/cmd/internal/help"
)

// This file has the tables of exit codes that the help shows for each subcommand.

// These are the exit codes of a shell for a command that it cannot run. supervise returns them.
const (
	notExecutable = 126
	notFound      = 127
)

// meanings says what exit codes mean for a command.
type meanings map[int]string

// with returns a copy of m with the entries of more added. For a code that both have, more wins.
func (m meanings) with(more meanings) meanings {
	all := maps.Clone(m)
	maps.Copy(all, more)
	return all
}

func (m meanings) rows() (rows []help.ExitCode) {
	for _, code := range slices.Sorted(maps.Keys(m)) {
		text := strconv.Itoa(code)
		if code == Signal {
			text += "+N"
		}
		rows = append(rows, help.ExitCode{Code: text, Meaning: m[code]})
	}
	return rows
}

const (
	lockLost  = "the lock was lost, or the token is not current"
	lockTaken = "the lock was not acquired (--try, --wait)"
	diskFull  = "a server's disk is full"
	noPool    = "no such pool"
	noSlot    = "no such pool or slot"
	noDataDir = "not a data directory"
	corrupt   = "stored data is corrupt"
	conflict  = "somebody has changed the permissions meanwhile"
)

// local has the codes of every command.
func local() meanings {
	return meanings{0: "success", Failed: "any other error", Usage: "usage error", Signal: "terminated by signal N"}
}

// reading has the codes of every command that contacts a server.
func reading() meanings {
	return local().with(meanings{
		Unreachable: "no server responded, or the servers belong to different clusters",
		Refused:     "permission denied, or authentication failed",
	})
}

// writing has the codes of every command whose requests go into the log.
func writing() meanings {
	return reading().with(meanings{Limit: "a limit or quota was reached, or " + diskFull})
}

// locking has the codes of every command that may wait for a lock.
func locking() meanings { return writing().with(meanings{Lost: lockLost, NotAcquired: lockTaken}) }

// All returns every exit code of dlm.
func All() []help.ExitCode {
	return locking().with(meanings{
		NotAcquired:   lockTaken + ", or a pool is still in use",
		Absent:        "no such lock, session, file, pool, slot, member or access token",
		Damaged:       corrupt,
		notExecutable: "the command could not be executed (dlm lock)",
		notFound:      "the command was not found (dlm lock)",
	}).rows()
}

// Of returns the exit codes of a subcommand, such as "pools set", or nil if there is no such subcommand.
func Of(subcommand string) []help.ExitCode { return meaningsOf(subcommand).rows() }

func meaningsOf(subcommand string) meanings {
	switch subcommand {
	case "lock":
		return locking().with(meanings{
			0: "COMMAND succeeded; dlm also passes on any other code of COMMAND", Lost: "the lock was lost", Absent: noPool,
			Failed:        "background work outlasted its 10 minutes, or any other error",
			notExecutable: "COMMAND could not be executed", notFound: "COMMAND was not found",
		})
	case "acquire", "change":
		return locking().with(meanings{Absent: noPool})
	case "renew", "release":
		return writing().with(meanings{Lost: lockLost})
	case "mark":
		return local().with(meanings{
			Failed: "a nested command still uses the slots, or any other error",
			Lost:   "the lock was lost, or the enclosing 'dlm lock' has exited or is unreachable",
		})
	case "check":
		return reading().with(meanings{0: "the token holds the lock", Lost: "the token is not current"})
	case "append":
		return locking()
	case "rm":
		return locking().with(meanings{Absent: "no such file"})
	case "cat":
		return reading().with(meanings{
			Absent: "no such file or offset, or the file was replaced", Damaged: corrupt, Limit: diskFull,
		})
	case "files", "history", "sessions", "limits", "rights", "members bootstrap":
		return reading()
	case "locks":
		return reading().with(meanings{Failed: "--deadlock has found a deadlock, or any other error"})
	case "status":
		return reading().with(meanings{Failed: "the cluster cannot commit, or any other error"})
	case "members":
		return reading().with(meanings{Failed: "the members were not ready within --wait, or any other error"})
	case "members remove", "members keep", "members replace", "members transfer":
		return reading().with(meanings{Absent: "no such member"})
	case "revoke":
		return writing().with(meanings{Absent: "no such hold or session"})
	case "pools":
		return reading().with(meanings{Absent: "no such pool, inventory or slot"})
	case "pools apply":
		return writing().with(meanings{NotAcquired: "the pool's holders or waiters prevent the change"})
	case "pools set":
		return writing().with(meanings{
			NotAcquired: "the lock is held with --shared, or --wait timed out",
			Absent:      "the pool was removed during --wait",
		})
	case "pools disable":
		return writing().with(meanings{NotAcquired: "--wait timed out", Absent: noSlot})
	case "pools enable":
		return writing().with(meanings{Absent: noSlot})
	case "pools rm":
		return writing().with(meanings{NotAcquired: "the pool has holders or waiters"})
	case "rights set":
		return writing().with(meanings{Absent: conflict})
	case "rights test":
		return reading().with(meanings{
			0: "the operation is allowed", Refused: "the operation or this test is denied, or authentication failed",
		})
	case "rights withdraw":
		return writing().with(meanings{Absent: "no valid token matches"})
	case "limits set", "bench", "rights add", "rights token":
		return writing()
	case "backup":
		return reading().with(meanings{Absent: "--data is " + noDataDir, Damaged: corrupt, Limit: diskFull})
	case "restore":
		return local().with(meanings{Damaged: "the backup is corrupt"})
	case "debug wal":
		return local().with(meanings{Absent: "DIR is " + noDataDir, Damaged: corrupt})
	case "env", "members recover", "members set-aside", "certs ca", "certs issue":
		return local()
	}
	return nil
}
