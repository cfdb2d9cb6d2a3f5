package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

const (
	unpublishedModule = "dlm"
	exampleModule     = "git.example.com/Team/locks"
)

func modulePath(t *testing.T, root string) string {
	return strings.Fields(read(t, root, "go.mod"))[1]
}

func newStubModule(t *testing.T, module string) stubProject {
	p := newStubProject(t)
	for _, name := range []string{"scripts/setaddress", "scripts/setmodule"} {
		p.write(name, read(t, "../..", name))
	}
	p.write("go.mod", "module "+module+"\n")
	p.commit()
	return p
}

func TestSetAddressAgain(t *testing.T) {
	p := newStubModule(t, exampleModule)
	for _, same := range []string{
		"git.example.com/Team/locks",
		" https://Git.Example.com/Team/locks/\r\n",
		"https://user:secret@git.example.com/Team/locks.git/",
		"git@git.example.com:Team/locks.git",
		"ssh://git@git.example.com/Team/locks.git",
	} {
		p.run(0, "scripts/setaddress '"+same+"' && git diff --exit-code")
	}
	out, _ := p.run(2, "scripts/setaddress git.example.com/other")
	if !strings.Contains(out, "git revert") {
		t.Errorf("it does not say how to change the address: %s", out)
	}
}

func TestSetAddressRefuses(t *testing.T) {
	p := newStubModule(t, unpublishedModule)
	p.write("unsaved.go", "")
	for address, want := range map[string]string{
		"":                              "want https://",
		"team/locks":                    "want https://",
		"https://example.com":           "want https://",
		"file:///srv/locks":             "want https://",
		"example.com/my locks":          "want https://",
		"example.com/locks?tab=readme":  "want https://",
		"example.com:8443/locks":        "port",
		"example.com/locks/-/tree/main": "top of a repository",
		"example.com/locks/v2":          "'v2'",
		"example.com/internal/locks":    "'internal'",
		exampleModule:                   "unsaved.go",
	} {
		out, _ := p.run(2, "scripts/setaddress '"+address+"'")
		if !strings.Contains(out, want) {
			t.Errorf("%q: want %q, got %s", address, want, out)
		}
	}
	p.run(0, "git diff --exit-code")
}

// The stub has no Dockerfile, so the script fails after it has changed go.mod.
func TestSetAddressRestoresAfterFailure(t *testing.T) {
	p := newStubModule(t, unpublishedModule)
	out, _ := p.run(1, "scripts/setaddress "+exampleModule)
	if !strings.Contains(out, "Dockerfile") {
		t.Errorf("it does not name the cause: %s", out)
	}
	p.run(0, "git diff --exit-code")
}

// hostLocally returns an environment in which go gets the module from the clone, and its
// dependencies from this machine's module cache.
func hostLocally(t *testing.T, module, clone string) []string {
	// Go asks a host where a module's repository is. This proxy responds for the host, without TLS.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `<meta name="go-import" content="%[1]s git https://%[1]s">`, module)
	}))
	t.Cleanup(proxy.Close)
	cache := strings.TrimSpace(sh(t, clone, nil, "go mod download; go env GOMODCACHE"))
	flags := strings.TrimSpace(sh(t, clone, nil, "go env GOFLAGS"))
	return []string{
		"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=", "GOINSECURE=" + module,
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + clone + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GIT_ALLOW_PROTOCOL=file", "GONOPROXY=" + module, "GOPROXY=file://" + cache + "/cache/download", "GOSUMDB=off",
		"GOMODCACHE=" + t.TempDir(), // a shared cache would keep the tag's contents from an earlier run
		"GOFLAGS=" + flags + " -trimpath -modcacherw", "GOWORK=off",
	}
}

// A copy gets an address, unless the project has one. Then the manual's commands install it.
func TestPublishedCopy(t *testing.T) {
	slow(t)
	clone := sources(t)
	if modulePath(t, clone) == unpublishedModule {
		// The copy finds this checkout's buf, which takes minutes to build.
		sh(t, "../..", nil, `PATH=$PATH:$PWD/bin/tools "$0/scripts/setaddress" "https://$1.git"`, clone, exampleModule)
		sh(t, clone, nil, `git -c user.name=test -c user.email=test@localhost commit --quiet -am "Set the address"`)
	}
	module := modulePath(t, clone)
	sh(t, clone, nil, `git tag --force "v$0"`, version(t))

	t.Run("go install", func(t *testing.T) {
		block := regexp.MustCompile("(?sm)^```\n(go get .*?)^```").FindStringSubmatch(read(t, clone, "docs/client.md"))
		if block == nil {
			t.Fatal("docs/client.md has no install commands")
		}
		app := t.TempDir()
		env := append(hostLocally(t, module, clone), "GOBIN="+app)
		sh(t, app, env, "go mod init example.com/app\n"+block[1]+`go build "$0/client"`, module)
		for _, program := range []string{"./dlm", "./server"} {
			sh(t, app, nil, `"$0" --version | tee /dev/stderr | grep -E " $1( |$)"`, program, version(t))
		}
	})
	t.Run("READMEs", func(t *testing.T) {
		installsFromRegistries(t, read(t, clone, "sdk/python/README.md"), read(t, clone, "sdk/typescript/README.md"))
		if strings.Contains(read(t, clone, "README.md"), "is published yet") {
			t.Error("README.md still says that nothing is published")
		}
	})
	t.Run("checks", func(t *testing.T) {
		sh(t, clone, nil, `. scripts/goenv
			scripts/protosums | diff api/proto.sums -
			go test -vet=off ./test/architecture
			go test -vet=off ./test/mutants -run TestPatchesApply`)
	})
	t.Run("comparison with a release that has no address", func(t *testing.T) {
		sh(t, clone, nil, `. scripts/goenv; go test -vet=off ./test/compat -run TestGoAPI -args -release`)
	})
}
