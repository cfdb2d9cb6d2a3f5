package docs

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestGrpcurlExample(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"grpcurl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("skipped: %s is not installed", program)
		}
	}
	dir := binaries(t)
	p := startProcess(t, filepath.Join(dir, "bin"), filepath.Join(t.TempDir(), "data"), freePort(t))
	script := strings.Join(blocks(t, "docs/client.md", "bash"), "")
	out := shell(t, dir, p.addr, strings.ReplaceAll(script, "127.0.0.1:50051", p.addr))
	if !strings.Contains(out, `"token":`) {
		t.Errorf("the example gets no token:\n%s", out)
	}
	shell(t, dir, p.addr, "dlm lock reports --try -- true")
}
