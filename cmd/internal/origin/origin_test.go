package origin

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	want := strings.TrimSpace(number)
	if got := Version("1a2b3c4"); got != want+"+1a2b3c4" {
		t.Errorf("make said 1a2b3c4, got %q", got)
	}
	if got := Version("v" + want); got != want {
		t.Errorf("built from the release's tag, got %q", got)
	}
	if got := Version("unknown"); !strings.HasPrefix(got, want) || strings.Contains(got, "unknown") {
		t.Errorf("make knew no commit, got %q", got)
	}
	setting := func(key, value string) debug.BuildSetting { return debug.BuildSetting{Key: key, Value: value} }
	for _, c := range []struct {
		what string
		info *debug.BuildInfo
		want string
	}{
		{"without any record", nil, ""},
		{"go build -buildvcs=false", &debug.BuildInfo{Main: debug.Module{Path: "dlm", Version: "(devel)"}}, ""},
		{"go build", &debug.BuildInfo{
			Main:     debug.Module{Path: "dlm", Version: "v0.0.0-20260102030405-5ce0ff20643a"},
			Settings: []debug.BuildSetting{setting("vcs.revision", "5ce0ff20643a"), setting("vcs.modified", "false")},
		}, "5ce0ff2"},
		{"go build of a changed tree", &debug.BuildInfo{
			Settings: []debug.BuildSetting{setting("vcs.revision", "5ce0ff20643a"), setting("vcs.modified", "true")},
		}, "5ce0ff2-dirty"},
		{"go install in a module with a replace", &debug.BuildInfo{Main: debug.Module{
			Path: "dlm", Version: "v0.0.0-00010101000000-000000000000",
			Replace: &debug.Module{Path: "host/dlm.git", Version: "v0.0.0-20260102030405-5ce0ff20643a"},
		}}, "v0.0.0-20260102030405-5ce0ff20643a"},
	} {
		if got := recorded(c.info); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
}
