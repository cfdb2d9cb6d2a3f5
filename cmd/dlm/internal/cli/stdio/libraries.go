package stdio

import (
	"io"
	"log"
	"os"

	"google.golang.org/grpc/grpclog"
)

// CaptureLibraryLogs sends to Stderr what libraries would write to standard error themselves.
func CaptureLibraryLogs() {
	log.SetOutput(Stderr)
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, Stderr))
	}
}
