package processtest

import (
	"os"
	"sync"
	"time"

	"dlm/cmd/dlm/internal/cli/giveup"
)

// These variables tell the test binary, when it runs as dlm, which of dlm's fixed timeouts a test
// needs. It extends the others, so that a stalled machine does not change what dlm does.
const (
	serverResponds = "DLM_TEST_SERVER_RESPONDS"
	outputBlocks   = "DLM_TEST_OUTPUT_BLOCKS"
)

// responsive holds the addresses for which environment sets serverResponds: those of running
// servers with default options. A test that stops one under a running dlm deletes it first.
var responsive sync.Map

func extendTimeouts() {
	giveup.MinForEnclosing = time.Minute
	if os.Getenv(serverResponds) != "" {
		giveup.MinForServer = time.Minute
	}
	if os.Getenv(outputBlocks) == "" {
		giveup.MinForOutput = time.Minute
	}
}
