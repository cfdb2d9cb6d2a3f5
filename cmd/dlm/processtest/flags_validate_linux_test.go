package processtest

import (
	"strings"
	"testing"
)

func TestMistakesOfTemplates(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	for _, c := range []struct {
		script string
		code   int
		says   string
	}{
		{"dlm lock db --shared false -- true", 2, "write --shared=true or --shared=false"},
		{"dlm lock --try True -- true", 2, `"True" would be an argument`},
		{"dlm lock db -vq true -- true", 2, "--quiet=true"},
		{"dlm lock --shared no db -- true", 2, `unexpected "db"`},
		{"dlm acquire --shared false", 2, "--shared=false"},
		{"dlm revoke --now false", 2, "--now=false"},
		{"dlm lock db --shared=false -- dlm locks db", 0, "exclusive"},
		{"dlm lock false --try -- echo --try true", 0, "--try true"},
		{"dlm lock --value --try true -- printenv DLM_LOCK", 0, "true"},
		{"dlm lock --try 1 -- printenv DLM_LOCK", 0, "1"},

		{"DLM_SERVER= dlm __complete st", 0, "status"},
		{"dlm status --server ''", 2, "DLM_SERVER): it is empty"},
		{"dlm status --ca ''", 2, "DLM_CA) is empty"},
		{"DLM_CA= dlm lock db -- true", 2, "DLM_CA) is empty"},
		{"DLM_CA= dlm members bootstrap", 2, "DLM_CA) is empty"},
		{"DLM_CA= dlm backup file", 2, "DLM_CA) is empty"},
		{"DLM_CERT= DLM_KEY= dlm status", 2, "DLM_KEY) is empty"},
		{"DLM_TOKEN_FILE= dlm status", 2, "DLM_TOKEN_FILE) is empty"},
		{"DLM_CA= DLM_SERVER= dlm version", 0, "dlm"},
		{"DLM_LOCK=db DLM_SESSION=1 DLM_TOKEN= dlm append db file --data x", 2, "DLM_TOKEN is empty"},
		{"DLM_LOCK=db DLM_SESSION= dlm append db file --data x", 2, "DLM_SESSION is empty"},
		{"dlm members recover dir --data ''", 2, "--data is empty"},
		{"dlm backup file --data ''", 2, "--data is empty"},
		{"dlm rights token ci --file ''", 2, "--file is empty"},
	} {
		if code, out := shell(t, addr, t.TempDir(), c.script); code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", c.script, code, c.code, c.says, out)
		}
	}
}
