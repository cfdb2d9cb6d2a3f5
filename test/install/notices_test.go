package install

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestNoticesFollowWhatIsLinked(t *testing.T) {
	dir := t.TempDir()
	env := []string{"GOWORK=off", "GOPROXY=off"}
	sh(t, dir, env, `
		echo "$0" >notices
		mkdir -p lib/{copied/used,unused} sys
		go -C lib mod init example.com/lib
		go -C sys mod init golang.org/x/sys # for a Go whose license is not in GOROOT
		go mod init example.com/app
		go mod edit -require example.com/lib@v1.2.3 -replace example.com/lib=./lib
		go mod edit -require golang.org/x/sys@v0.1.0 -replace golang.org/x/sys=./sys
		echo 'package main' >main.go
		echo 'package main; import _ "example.com/lib/copied/used"' >main_darwin.go
		echo 'package used' >lib/copied/used/used.go
		echo 'package lib' >lib/license.go
		for file in sys/LICENSE lib/{License.md,NOTICE,copied/COPYING,unused/LICENSE}; do
			echo "text of $file" >$file
		done`, read(t, "../../scripts/notices"))

	for system, want := range map[string]string{
		"linux":  "",
		"darwin": "text of lib/License.md, text of lib/NOTICE, text of lib/copied/COPYING",
	} {
		out := sh(t, dir, env, `GOOS=$0 GOARCH=arm64 bash notices go .`, system)
		texts := regexp.MustCompile(`text of lib/.*`).FindAllString(out, -1)
		if got := strings.Join(texts, ", "); got != want {
			t.Errorf("%s: got %q, want %q", system, got, want)
		}
	}

	out := sh(t, dir, env, `rm lib/License.md; GOOS=darwin GOARCH=arm64 bash notices go . 2>errors >/dev/null || cat errors`)
	if !strings.Contains(out, "example.com/lib v1.2.3 has no license file") {
		t.Errorf("it must fail without a license, but printed %q", out)
	}
}

func checkJarNeedsLicense(t *testing.T) {
	sh(t, t.TempDir(), nil, `
		echo "$0" >notices
		set -x
		mkdir META-INF supplied
		echo 'This is for example:lib-extras.' >supplied/LICENSE-extras.txt
		echo "   example:lib:jar:1.2:compile:$PWD/lib.jar -- module lib" >list
		echo 'text of the notice' >META-INF/NOTICE
		jar -cf lib.jar META-INF
		if bash notices maven list supplied 2>errors; then exit 1; fi
		grep 'example:lib 1.2 has no license file' errors

		echo 'text of the license' >META-INF/LICENSE
		jar -cf lib.jar META-INF
		bash notices maven list supplied | grep -c '^text of' | grep -x 2`, read(t, "../../scripts/notices"))
}

// checkGoNotices compares the notices under a prefix with the modules that the linker has recorded.
func checkGoNotices(t *testing.T, prefix, program string) {
	t.Helper()
	notices := read(t, prefix, "share/doc/dlm/THIRD-PARTY-NOTICES")
	info := buildInfo(t, program)
	if !strings.Contains(notices, info.GoVersion+": LICENSE\n\nCopyright") {
		t.Errorf("the notices of %s lack the license of %s", program, info.GoVersion)
	}
	if len(info.Deps) == 0 {
		t.Fatalf("%s records no modules", program)
	}
	for _, module := range info.Deps {
		files := sh(t, "../..", nil, `ls -d "$(go list -m -f '{{.Dir}}' "$0")"/* | grep -E '/(LICEN[CS]E|COPYING|NOTICE)[^/]*$'`, module.Path)
		for _, file := range strings.Split(strings.TrimSpace(files), "\n") {
			heading := module.Path + " " + module.Version + ": " + filepath.Base(file)
			if !strings.Contains(notices, heading+"\n\n"+read(t, file)) {
				t.Errorf("the notices of %s lack %s", program, heading)
			}
		}
	}
}

// A class belongs to others if its package has no sources here, and is not generated from dlm.proto.
func (a artifacts) checkJarNotices(t *testing.T) {
	for _, library := range javaLibraries {
		jar := a.maven(library, ".jar")
		foreign := sh(t, a.unpacked, nil, `
			packages() { env -C "$1" find . -name "$2" ! -name 'module-info.*' ! -path '*/internal/v1/*' -printf '%h\n' | sort -u; }
			comm -23 <(packages "$0" '*.class') <(packages "$1" '*.java')`, jar, a.maven(library, "-sources.jar"))
		for _, name := range strings.Fields(foreign) {
			if library != "dlm-client" || !strings.Contains(name, "/internal/protobuf") {
				t.Errorf("%s contains %s, for which this test knows no notice", library, name)
			}
		}
		// The JDK adds its own scripts and jQuery to the Javadoc.
		sh(t, filepath.Join(a.unpacked, a.maven(library, "-javadoc.jar")), nil, `test -s legal/LICENSE; test -s legal/jquery.md`)
	}

	notices := read(t, a.unpacked, a.maven("dlm-client", ".jar"), "META-INF/THIRD-PARTY-NOTICES")
	protobuf := regexp.MustCompile(`<protobuf.version>(.*)<`).FindStringSubmatch(read(t, a.dir, a.maven("dlm-parent", ".pom")))
	for _, want := range []string{"com.google.protobuf:protobuf-java " + protobuf[1], "Redistributions in binary form"} {
		if !strings.Contains(notices, want) {
			t.Errorf("the client's notices lack %q", want)
		}
	}
}
