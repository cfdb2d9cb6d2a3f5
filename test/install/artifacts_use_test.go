package install

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"dlm/test/kit/rig"
)

func (a artifacts) renderChart(t *testing.T) {
	sh(t, t.TempDir(), nil, `set -x
		helm lint --strict "$0" --set insecure=true
		helm show chart "$0" | grep -Fx "appVersion: $1"
		helm template dlm "$0" --set insecure=true | grep -Fx 'kind: StatefulSet'
		diff -r --exclude Chart.yaml "$2/dlm" "$3/../../deploy/helm/dlm"`,
		filepath.Join(a.dir, a.chart()), a.version, filepath.Join(a.unpacked, a.chart()), a.dir)
}

// runExample runs a script in an empty directory, beside the tarball's server. The script must
// install a library and run $EXAMPLE, which is the first program in the library's README.
func (a artifacts) runExample(t *testing.T, library, language, script string, args ...string) {
	t.Helper()
	example := regexp.MustCompile("(?sm)^```" + language + "\n(.*?)^```").FindStringSubmatch(read(t, "../../sdk", library, "README.md"))
	if example == nil {
		t.Fatalf("the README of %s has no example", library)
	}
	native := a.tarball("linux-" + runtime.GOARCH)
	s, err := rig.StartServer(filepath.Join(a.unpacked, native.file, native.prefix, "bin/dlm-server"), filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Kill()
	serving, err := s.Ready(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	out := sh(t, t.TempDir(), []string{"DLM_SERVER=" + serving.Address, "EXAMPLE=" + example[1]}, "set -x\n"+script, args...)
	if !regexp.MustCompile(`fencing token \d+\n`).MatchString(out) {
		t.Errorf("the example printed %q", out)
	}
}

func (a artifacts) useWheel(t *testing.T) {
	a.runExample(t, "python", "python", `
		"$0/../tools/python/bin/python" -m venv env
		env/bin/pip install -q --no-index "$0/$1"
		ls env/lib/*/site-packages/dlm/py.typed
		env/bin/python -I -c 'import dlm.testing'
		env/bin/python -I -c "$EXAMPLE"`, a.dir, a.wheel())
}

func (a artifacts) useNPMTarball(t *testing.T) {
	a.runExample(t, "typescript", "js", `
		echo '{}' >package.json
		npm install --offline --no-audit --no-fund "$0"
		ls node_modules/dlm-client/dist/index.d.ts
		node -e 'require("dlm-client/testing")'
		echo "$EXAMPLE" >example.mjs
		node example.mjs`, filepath.Join(a.dir, a.npmTarball()))
}

func (a artifacts) useJars(t *testing.T) {
	var dependencies strings.Builder
	for _, library := range javaLibraries {
		fmt.Fprintf(&dependencies, "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>",
			a.group, library, a.version)
		sh(t, a.unpacked, nil, `find "$0" -name '*.java' | grep .; find "$1" -name package-summary.html | grep .`,
			a.maven(library, "-sources.jar"), a.maven(library, "-javadoc.jar"))
	}
	repository := "<repositories><repository><id>artifacts</id><url>file://" + a.dir + "/maven</url></repository></repositories>"
	pom := fmt.Sprintf(read(t, "../java/testdata/pom.xml.template"), &dependencies)
	pom = strings.Replace(pom, "<build>", repository+"<build>", 1)

	// The local repository shares this machine's plugins, but not the jars of 'mvn install'.
	a.runExample(t, "java", "java", `
		mkdir -p local src/main/java
		if [ -d ~/.m2/repository ]; then
			ln -s ~/.m2/repository/* local
			rm -f "local/${2%%.*}"
		fi
		echo "$0" >pom.xml
		echo "$EXAMPLE" >src/main/java/Reports.java
		mvn -B -q --strict-checksums -Dmaven.repo.local="$PWD/local" compile dependency:build-classpath -Dmdep.outputFile=classpath
		test -z "$(tr : '\n' <classpath | grep -v "/local/${2//.//}/")"
		java --module-path "$1" --describe-module dlm.client | grep '^exports dlm.client$'
		echo line | java -cp "target/classes:$(<classpath)" Reports`, pom, filepath.Join(a.dir, a.maven("dlm-client", ".jar")), a.group)
}
