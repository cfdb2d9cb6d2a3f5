package processtest

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"dlm/cmd/dlm/internal/command/files"
)

func TestCatStopsAtAReplacedFile(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, "dlm append a f --data old", "3 bytes")
	reader := start(t, addr, "cat", "-f", "f")
	waitFor(t, "the old file", func() bool { return reader.text() == "old" })
	reader.pause() // so that it does not see the deletion
	wantOutput(t, addr, "dlm rm f && dlm append a f --data 'new and longer'", "14 bytes")
	_ = reader.Process.Signal(syscall.SIGCONT)
	waitFor(t, "the reader to go on", func() bool { return reader.text() != "old" })
	if strings.Contains(reader.text(), "longer") {
		t.Fatalf("dlm cat has printed a mixture: %q", reader.text())
	}
	reader.end(exitAbsent, "was replaced")
}

func TestAppendWithAnyLimit(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e
		seq 300 >in
		dlm limits set append-bytes 100
		dlm append a alone <in
		dlm append -f a followed <in
		dlm lock a -- dlm append a nested <in
		eval "$(dlm acquire a --ttl 10m --export)"
		dlm append a script <in
		for f in alone followed nested script; do dlm cat $f | cmp - in; done
		exits 2 dlm append a "$(printf %0300d 0)" <in`,
		"at most 255", "1092 bytes of input were discarded")
}

// startAppend runs `dlm append a f` on a pipe.
func startAppend(t *testing.T, addr string, flags ...string) (*process, io.WriteCloser) {
	t.Helper()
	p := &process{Cmd: exec.Command(os.Args[0], append([]string{"append", "a", "f"}, flags...)...), t: t}
	p.Dir = t.TempDir()
	p.Env, p.Stdout, p.Stderr = environment(addr, asDLM+"=1"), &p.out, &p.out
	pipe, err := p.StdinPipe()
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Process.Kill() })
	return p, pipe
}

func waitForContents(t *testing.T, addr, want string) {
	t.Helper()
	waitFor(t, "the file's contents", func() bool {
		code, out := shell(t, addr, t.TempDir(), "dlm cat f")
		return code == 0 && out == want
	})
}

func TestAppendSaysWhatItDiscards(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	p, pipe := startAppend(t, addr)
	// The write returns once dlm has read more than the pipe holds.
	_, _ = io.WriteString(pipe, strings.Repeat("line\n", 40_000))
	_ = p.Process.Signal(syscall.SIGTERM)
	p.end(143, "bytes of input were discarded")
	wantOutput(t, addr, "exits 73 dlm cat f", "")
}

func TestAppendFollows(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", files.ChunkBytes)
	for _, c := range []struct {
		name   string
		end    func(t *testing.T, addr string, p *process, pipe io.WriteCloser)
		code   int
		says   string
		stored string
	}{
		{"the end of input", func(_ *testing.T, _ string, _ *process, pipe io.WriteCloser) {
			_ = pipe.Close()
		}, 0, "12 bytes at offset 0", "one\ntwo\nhalf"},
		{"a signal", func(_ *testing.T, _ string, p *process, _ io.WriteCloser) {
			_ = p.Process.Signal(syscall.SIGTERM)
		}, 143, "8 bytes were appended; 4 bytes of input were discarded", "one\ntwo\n"},
		{"a lost lock", func(t *testing.T, addr string, _ *process, _ io.WriteCloser) {
			wantOutput(t, addr, "dlm revoke a", "")
		}, exitLost, "8 bytes were appended; 4 bytes of input were discarded", "one\ntwo\n"},
		{"a line without an end", func(t *testing.T, addr string, _ *process, pipe io.WriteCloser) {
			_, _ = io.WriteString(pipe, long[len("half"):])
			waitForContents(t, addr, "one\ntwo\nhalf"+long[len("half"):])
			_ = pipe.Close()
		}, 0, "bytes at offset 0", "one\ntwo\nhalf" + long[len("half"):]},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			p, pipe := startAppend(t, addr, "--follow")
			waitForContents(t, addr, "")
			_, _ = io.WriteString(pipe, "one\ntwo\nhalf")
			waitForContents(t, addr, "one\ntwo\n")
			c.end(t, addr, p, pipe)
			p.end(c.code, c.says)
			waitForContents(t, addr, c.stored)
		})
	}
}

func TestRmOfACorruptFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, _ := startServerOn(t, dir)
	wantOutput(t, addr, "yes | head -c 100000 | dlm append a f", "100000 bytes")
	wantOutput(t, addr, "dlm cat f | wc -c", "100000") // so it is in its data file
	wantOutput(t, addr, `set -e
		printf X | dd conv=notrunc of="$(find '`+dir+`' -type f -size 100000c)"
		exits 74 dlm cat f
		dlm rm f
		exits 73 dlm rm f`, "")
}
