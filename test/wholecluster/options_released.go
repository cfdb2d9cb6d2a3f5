//go:build release0.3

package wholecluster

import "dlm/grpcserver"

func (*machine) setNewerOptions(*grpcserver.Options) {}
