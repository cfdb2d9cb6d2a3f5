package container

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/rig"
)

var deploy = flag.Bool("deploy", false, "run the tests, which need root, buildah, docker-compose and iproute2")

// TestMain starts the tests again in new namespaces, so no mount, interface or process outlives them.
func TestMain(m *testing.M) {
	if flag.Parse(); !*deploy || os.Getpid() == 1 {
		os.Exit(m.Run())
	}
	cmd := exec.Command("unshare", append([]string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}, os.Args...)...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, rig.DieWithParent()
	if err := cmd.Run(); err != nil {
		fmt.Println("unshare:", err)
		os.Exit(1)
	}
}

type image struct {
	User            string
	Env, Entrypoint []string
	Healthcheck     struct{ Test []string }
}

type service struct {
	Image               string
	Entrypoint, Command []string
	Environment         map[string]string
	WorkingDir          string `json:"working_dir"`
	Restart             string
	Deploy              struct{ Replicas *int }
	DependsOn           map[string]struct{ Condition string } `json:"depends_on"`
	Volumes             []struct {
		Source, Target string
		ReadOnly       bool `json:"read_only"`
	}
}

// engine does what Docker would do with the parts of the two files that they use.
type engine struct {
	*testing.T
	dir      string
	image    image
	services map[string]service
	address  map[string]string
}

func newEngine(t *testing.T) *engine {
	if !*deploy {
		t.Skip("this needs root and Buildah: make test SUITE=deploy")
	}
	e := &engine{T: t, dir: t.TempDir(), address: map[string]string{}}
	const buildah = `buildah --root $PWD/storage --runroot $PWD/run --storage-driver vfs`
	repository, err := filepath.Abs("../..")
	e.must(err)
	e.sh(`mount -t tmpfs none /run; mount -t tmpfs none /var/lib
		BUILDAH_ISOLATION=chroot make -C "$1" image ENGINE="`+buildah+`"
		cp -a "$(`+buildah+` mount "$(`+buildah+` from --pull-never "dlm:$(<"$1/cmd/internal/origin/VERSION")")")" image`, repository)
	var inspected struct{ Docker struct{ Config *image } }
	inspected.Docker.Config = &e.image
	e.must(json.Unmarshal([]byte(e.sh(buildah+" inspect --type image dlm")), &inspected))

	var project struct{ Services map[string]service }
	const compose = `compose="docker compose"; ! command -v docker-compose >/dev/null || compose=docker-compose
		$compose -f "$1/deploy/compose.yaml" config --format json`
	e.must(json.Unmarshal([]byte(e.sh(compose, repository)), &project))
	e.services = project.Services

	e.sh(`mkdir volumes; ip link set lo up; ip link add bridge0 up type bridge; ip address add 10.77.0.1/24 dev bridge0`)
	for i, name := range slices.Sorted(maps.Keys(e.services)) {
		e.address[name] = fmt.Sprintf("10.77.0.%d", i+2)
		e.sh(`ip netns add $1; ip link add v$1 up master bridge0 type veth peer name eth0 netns $1
			ip -n $1 address add $2/24 dev eth0; ip -n $1 link set eth0 up; ip -n $1 link set lo up
			echo $2 $1 >> image/etc/hosts`, name, e.address[name])
	}
	return e
}

func (e *engine) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

func (e *engine) shell(script string, args ...string) *exec.Cmd {
	cmd := exec.Command("bash", append([]string{"-euc", script, "bash"}, args...)...)
	cmd.Dir = e.dir
	cmd.Env = append(cmd.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin", "MAKEFLAGS=")
	return cmd
}

func (e *engine) sh(script string, args ...string) string {
	e.Helper()
	cmd, stderr := e.shell(script, args...), &strings.Builder{}
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		e.Fatalf("%s: %v\n%s%s", script, err, out, stderr)
	}
	return string(out)
}

// command returns a service's process, or with args another process in the same surroundings.
func (e *engine) command(name string, args ...string) *exec.Cmd {
	s, mounts := e.services[name], ""
	for _, v := range s.Volumes {
		// A new volume starts as a copy of the image's directory, with its owner.
		e.sh(`mkdir -p image$2; [ -e volumes/$1 ] || cp -a image$2 volumes/$1`, v.Source, v.Target)
		if s.Image != "" && v.Target == s.WorkingDir { // another image, for which this machine stands in
			return e.shell(`cd volumes/$1; shift; exec "$@"`, append([]string{v.Source}, s.Command...)...)
		}
		mounts += fmt.Sprintf("mount --bind -o %s volumes/%s image%s\n", map[bool]string{true: "ro", false: "rw"}[v.ReadOnly], v.Source, v.Target)
	}
	switch {
	case args != nil:
	case s.Entrypoint != nil:
		args = slices.Concat(s.Entrypoint, s.Command)
	default:
		args = slices.Concat(e.image.Entrypoint, s.Command)
	}
	env := slices.Clone(e.image.Env)
	for key, value := range s.Environment {
		env = append(env, key+"="+value)
	}
	chroot := strings.TrimSpace(e.sh("command -v chroot"))
	start := slices.Concat([]string{"env", "-i"}, env, []string{chroot, "--userspec", e.image.User, "image"}, args)
	// ip netns exec gives the process its own mounts too.
	inside := "mount --bind -o ro image image\n" + mounts + `exec "$@"`
	return e.shell(`exec ip netns exec "$@"`, append([]string{name, "bash", "-euc", inside, "bash"}, start...)...)
}

// start runs a service until the test ends.
func (e *engine) start(name string) *rig.Server {
	s, err := rig.Start(e.command(name))
	e.must(err)
	e.Cleanup(func() {
		if s.Kill(); e.Failed() {
			e.Logf("%s:\n%s", name, s.Log())
		}
	})
	return s
}
