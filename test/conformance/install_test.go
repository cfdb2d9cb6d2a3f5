package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testInstallation installs each package outside the checkout, and runs its README's first example,
// in TypeScript also as a bundle.
func (s *suite) testInstallation(t *testing.T) {
	if slices.ContainsFunc(s.libraries, func(l *library) bool { return l.name == "python" }) {
		summary.run(t, "python/install-wheel", func(t *testing.T) {
			if out, err := exec.Command(pythonProgram(t), "-c", "import setuptools").CombinedOutput(); err != nil {
				t.Fatalf("%s\nset PYTHON to one that has pip and setuptools, or leave it unset", out)
			}
			dir := copyOf(t, root+"/sdk/python")
			pip(t, dir, "wheel", "--wheel-dir", "wheels", ".")
			s.pythonExample(t, onlyMatch(t, dir+"/wheels/*.whl"))
		})
		summary.run(t, "python/install-from-git", func(t *testing.T) { // of the last commit
			s.pythonExample(t, "git+file://"+absolute(t, root)+"#subdirectory=sdk/python")
		})
	}
	if s.nodeProject != "" {
		summary.run(t, "typescript/install-tarball", func(t *testing.T) {
			example := filepath.Join(s.nodeProject, "example.mjs")
			must(t, os.WriteFile(example, firstExample(t, "typescript"), 0o600))
			s.runExample(t, s.nodeProject, nil, "node", example)

			elsewhere := t.TempDir() // where Node cannot find the package
			command(t, elsewhere, s.esbuild, example, "--bundle", "--platform=node", "--format=esm", "--outfile=bundle.mjs")
			s.runExample(t, elsewhere, nil, "node", "bundle.mjs")
		})
	}
	if s.nodeProject != "" && *long {
		summary.run(t, "typescript/install-from-git", s.installWithPnpm)
	}
}

// installWithPnpm installs the last commit as the README says. It downloads pnpm and the compiler.
func (s *suite) installWithPnpm(t *testing.T) {
	commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
	must(t, err)
	source := "git+file://" + absolute(t, root) + "#" + strings.TrimSpace(string(commit)) + "&path:sdk/typescript"
	project := t.TempDir()
	must(t, os.WriteFile(project+"/package.json", []byte("{}"), 0o600))
	command(t, project, "env", "NODE_ENV=production", "npx", "--yes", "pnpm@12.31.0",
		"add", "--store-dir", t.TempDir(), "--allow-build=dlm-client@"+source, source)
	must(t, os.WriteFile(project+"/example.mjs", firstExample(t, "typescript"), 0o600))
	s.runExample(t, project, nil, "node", "example.mjs")
}

// pip builds with the machine's setuptools, and downloads nothing.
func pip(t *testing.T, dir string, args ...string) {
	command(t, dir, pythonProgram(t), slices.Concat([]string{"-m", "pip"}, args, []string{"--no-index", "--no-build-isolation", "--no-cache-dir"})...)
}

func (s *suite) pythonExample(t *testing.T, requirement string) {
	dir := t.TempDir()
	pip(t, dir, "install", "--target", "packages", requirement)
	onlyMatch(t, dir+"/packages/dlm/py.typed")
	s.runExample(t, dir, []string{"PYTHONPATH=packages"}, pythonProgram(t), "-S", "-c", string(firstExample(t, "python")))
}

// installTarball packs the TypeScript library, and installs it in a new project, unless that is done.
func (s *suite) installTarball(t *testing.T) {
	if s.nodeProject != "" {
		return
	}
	source, copied := s.sdk+"/typescript", t.TempDir()
	modules := absolute(t, root+"/sdk/typescript/node_modules")
	command(t, source, "bash", "-c", `set -o pipefail; tar -c --exclude ./node_modules --exclude ./dist --exclude '*.tgz' . | tar -x -C "$0"`, copied)
	if _, err := os.Stat(modules + "/esbuild"); err == nil {
		must(t, os.Symlink(modules, copied+"/node_modules"))
	} else {
		command(t, copied, "npm", "ci", "--no-audit", "--no-fund")
	}
	command(t, copied, "npm", "pack")
	project := t.TempDir()
	must(t, os.WriteFile(project+"/package.json", []byte("{}"), 0o600))
	command(t, project, "npm", "install", "--offline", "--no-audit", "--no-fund", onlyMatch(t, copied+"/*.tgz"))
	onlyMatch(t, project+"/node_modules/dlm-client/dist/index.d.ts")
	s.nodeProject, s.esbuild = project, copied+"/node_modules/.bin/esbuild"
}

func onlyMatch(t *testing.T, pattern string) string {
	t.Helper()
	matches, _ := filepath.Glob(pattern)
	if len(matches) != 1 {
		t.Fatalf("%s matches %q, want one file", pattern, matches)
	}
	return matches[0]
}

func firstExample(t *testing.T, language string) []byte {
	readme, err := os.ReadFile(filepath.Join(root, "sdk", language, "README.md"))
	must(t, err)
	block := regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindSubmatch(readme)
	if block == nil {
		t.Fatalf("the README for %s has no example", language)
	}
	return block[1]
}

// runExample requires that the program prints a token and exits by itself.
func (s *suite) runExample(t *testing.T, dir string, env []string, program string, args ...string) {
	for attempt := 1; ; attempt++ {
		cmd := exec.Command("timeout", slices.Concat([]string{"120", program}, args)...)
		cmd.Dir, cmd.Env = dir, slices.Concat(cleanEnvironment(), env, []string{"DLM_SERVER=" + strings.Join(s.shared.Addresses, ",")})
		out, err := cmd.CombinedOutput()
		if err == nil && regexp.MustCompile(`token \d{10,}`).Match(out) {
			return
		}
		// The examples wait for only five seconds.
		if attempt == 3 || !strings.Contains(string(out), "Unavailable") {
			t.Fatalf("the example ended with %v:\n%s", err, out)
		}
	}
}
