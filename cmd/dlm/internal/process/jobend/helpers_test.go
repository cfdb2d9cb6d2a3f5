package jobend

import (
	"strings"
	"testing"
)

func TestKnownHelpers(t *testing.T) {
	const sdk = "/usr/share/dotnet/sdk/9.0.100/"
	for _, c := range []struct {
		name, line string
		relays     bool
		want       Helper
	}{
		{"git", "/usr/lib/git-core/git credential-cache--daemon /home/a/.cache/git/credential/socket", false, Idle},
		{"git", "git gc --auto", false, NoHelper},
		{"sh", "sh -c git credential-cache--daemon", false, NoHelper},
		{"ssh", "ssh -W [host]:22 jump", true, Idle},
		{"ssh", "ssh -W host:9000 jump", false, NoHelper},
		{"ssh", "ssh host ./deploy", true, NoHelper},
		{"VBCSCompiler", sdk + "Roslyn/bincore/VBCSCompiler -pipename:x", false, Idle},
		{"dotnet", "dotnet exec " + sdk + "Roslyn/bincore/VBCSCompiler.dll -pipename:x", false, Idle},
		{"dotnet", "dotnet " + sdk + "MSBuild.dll /nologo /nodemode:1 /nodeReuse:true /low:false", false, BuildNode},
		{"dotnet", "dotnet " + sdk + "MSBuild.dll /nologo /nodemode:1 /nodeReuse:false /low:false", false, NoHelper},
		{"dotnet", "dotnet build /nodeReuse:true", false, NoHelper},
	} {
		p := Program{Name: c.name, Args: func() []string { return strings.Fields(c.line) }, Relays: func() bool { return c.relays }}
		if got := p.Helper(); got != c.want {
			t.Errorf("%s: the kind is %d, want %d", c.line, got, c.want)
		}
	}
}
