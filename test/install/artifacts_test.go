package install

import (
	"debug/buildinfo"
	"flag"
	"net/url"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var platforms = flag.String("artifacts", "", "check bin/artifacts, which was built for these platforms: 'linux-amd64 darwin-arm64'")

var javaLibraries = []string{"dlm-client", "dlm-testing", "dlm-shedlock", "dlm-spring-integration", "dlm-spring-boot-starter"}

// artifacts is what `make artifacts` has built. Its methods name files relative to dir.
type artifacts struct {
	dir      string
	unpacked string // like dir, with a directory in place of each archive
	version  string
	release  string // what a .deb or an .rpm appends to the version
	commit   string
	group    string // in Maven
}

// bundle is a package or a tarball with programs.
type bundle struct{ file, platform, prefix string }

func TestArtifacts(t *testing.T) {
	if *platforms == "" {
		t.Skip("this needs bin/artifacts: make test SUITE=artifact")
	}
	ask := func(script string) string { return strings.TrimSpace(sh(t, "../..", nil, script)) }
	a := artifacts{
		dir:      ask("realpath -e bin/artifacts"),
		unpacked: t.TempDir(),
		version:  version(t),
		group:    mavenGroup(t, "../.."),
		release:  ask("TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h"),
		// If the build has changed a clean checkout, this differs from what the programs report.
		commit: ask("git describe --exclude '*' --always --abbrev=8 --dirty"),
	}
	if !t.Run("files and checksums", a.checkFiles) {
		return
	}
	a.unpack(t)
	t.Run("nothing names this machine", a.checkAnonymous)
	for _, b := range a.bundles() {
		t.Run(b.file, func(t *testing.T) { a.checkBundle(t, b) })
	}
	t.Run("notices of the image", func(t *testing.T) {
		for _, program := range []string{"dlm", "server"} {
			checkGoNotices(t, "../../bin/imageroot/usr", "../../bin/imageroot/bin/"+program)
		}
	})
	t.Run("notices of the jars", a.checkJarNotices)
	t.Run("a jar needs a license", checkJarNeedsLicense)
	t.Run("SBOM of the jar", a.checkJavaSBOM)
	t.Run("links of the READMEs", a.checkLinks)
	t.Run("chart", a.renderChart)
	t.Run("wheel", a.useWheel)
	t.Run("npm tarball", a.useNPMTarball)
	t.Run("jars", a.useJars)
}

func (a artifacts) chart() string      { return "dlm-" + a.version + ".tgz" }
func (a artifacts) wheel() string      { return "dlm_client-" + a.version + "-py3-none-any.whl" }
func (a artifacts) npmTarball() string { return "dlm-client-" + a.version + ".tgz" }

func (a artifacts) maven(library, suffix string) string {
	return filepath.Join("maven", strings.ReplaceAll(a.group, ".", "/"), library, a.version, library+"-"+a.version+suffix)
}

func (a artifacts) tarball(platform string) bundle {
	name := "dlm-" + a.version + "-" + platform
	return bundle{name + ".tar.gz", platform, name}
}

func (a artifacts) bundles() (all []bundle) {
	rpmArch := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}
	build := a.version + "-" + a.release
	for _, platform := range strings.Fields(*platforms) {
		all = append(all, a.tarball(platform))
		if arch, linux := strings.CutPrefix(platform, "linux-"); linux {
			all = append(all,
				bundle{"dlm-server_" + build + "_" + arch + ".deb", platform, "usr"},
				bundle{"dlm-server-" + build + "." + rpmArch[arch] + ".rpm", platform, "usr"})
		}
	}
	return all
}

// files returns all that must be there, except SHA256SUMS.
func (a artifacts) files() []string {
	all := []string{a.chart(), a.wheel(), a.npmTarball()}
	for _, b := range a.bundles() {
		all = append(all, b.file)
	}
	all = append(all, a.sbom("dlm-client", "java"))
	for _, platform := range strings.Fields(*platforms) {
		for _, program := range programsFor(platform) {
			all = append(all, a.sbom(program, platform))
		}
	}
	for _, checksum := range []string{"", ".md5", ".sha1"} {
		all = append(all, a.maven("dlm-parent", ".pom"+checksum))
		for _, library := range javaLibraries {
			for _, suffix := range []string{".pom", ".jar", "-sources.jar", "-javadoc.jar"} {
				all = append(all, a.maven(library, suffix+checksum))
			}
		}
	}
	return all
}

func (a artifacts) checkFiles(t *testing.T) {
	sh(t, a.dir, nil, `
		sha256sum --check --strict --quiet SHA256SUMS
		diff <(sort <<<"$0") <(find . -type f ! -name SHA256SUMS -printf '%P\n' | sort)
		diff <(sort <<<"$0") <(awk '{ print $2 }' SHA256SUMS | sort)`, strings.Join(a.files(), "\n"))
}

func (a artifacts) unpack(t *testing.T) {
	sh(t, a.dir, nil, `for file; do
		mkdir -p "$0/$file"
		case $file in
		*.json | *.pom | *.md5 | *.sha1) cp "$file" "$0/$file" ;;
		*.deb) dpkg-deb --raw-extract "$file" "$0/$file" ;;
		*) bsdtar -xf "$file" -C "$0/$file" ;;
		esac
	done`, append([]string{a.unpacked}, a.files()...)...)
}

func (a artifacts) checkAnonymous(t *testing.T) {
	forbidden := []string{
		"dlm-artifacts.", // the directory in which scripts/artifacts builds
		"proxy.golang.org", "registry.npmjs.org", "files.pythonhosted.org", "repo.maven.apache.org", "conda.anaconda.org",
	}
	for dir := range strings.Lines(sh(t, "../..", nil, `pwd -P; echo ~; go env GOROOT GOMODCACHE`)) {
		forbidden = append(forbidden, strings.TrimSpace(dir)+"/")
	}
	mirrors := sh(t, "../..", nil, `go env GOPROXY; npm config get registry; bin/tools/python/bin/python -m pip config list`)
	for _, address := range regexp.MustCompile(`https?://[^\s,|']+`).FindAllString(mirrors, -1) {
		if mirror, err := url.Parse(address); err == nil {
			forbidden = append(forbidden, mirror.Host)
		}
	}
	for _, text := range forbidden {
		// A short directory such as /root also occurs within longer paths.
		found := sh(t, a.unpacked, nil, `LC_ALL=C grep -rlaP '(?<![\w.])\Q'"$0" . "$1" || test $? = 1`, text, a.dir)
		if found != "" {
			t.Errorf("%s occurs in:\n%s", text, found)
		}
	}
	hosts := sh(t, a.dir, nil, `rpm --dbpath "$0" -qp --qf '%{BUILDHOST}\n' *.rpm | sort -u`, t.TempDir())
	if hosts != "localhost\n" {
		t.Errorf("the rpms name their build host: %s", hosts)
	}
}

func programsFor(platform string) []string {
	if strings.HasPrefix(platform, "linux-") {
		return []string{"dlm", "dlm-server"}
	}
	return []string{"dlm"}
}

func (a artifacts) checkBundle(t *testing.T, b bundle) {
	prefix := filepath.Join(a.unpacked, b.file, b.prefix)
	system, arch, _ := strings.Cut(b.platform, "-")
	for _, name := range programsFor(b.platform) {
		program := filepath.Join(prefix, "bin", name)
		settings := strings.Fields(buildInfo(t, program).String())
		if !slices.Contains(settings, "GOOS="+system) || !slices.Contains(settings, "GOARCH="+arch) {
			t.Errorf("%s is not for %s: %v", name, b.platform, settings)
		}
		if !strings.Contains(read(t, program), a.commit) {
			t.Errorf("%s was not built from %s", name, a.commit)
		}
		checkGoNotices(t, prefix, program)
		a.checkGoSBOM(t, a.sbom(name, b.platform), program)
	}
	if system == runtime.GOOS && arch == runtime.GOARCH {
		works(t, prefix, a.commit)
	}
}

func buildInfo(t *testing.T, program string) *buildinfo.BuildInfo {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	return info
}
