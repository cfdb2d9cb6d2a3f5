package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The go command recompiles every package that depends on a changed one, which would take most of a
// mutant's time. But the compiler reads only the export data of an import, and most mutants leave
// that unchanged. So the go command runs its tools through this program (-toolexec), which reuses an
// archive if the flags, the sources and the imports' export data are the same.

// archivesVariable names the directory of those archives. It is set only for the go command.
const archivesVariable = "DLM_MUTANTS_ARCHIVES"

// runAsToolexec runs a tool of the go command and exits, if this process was started for that.
func runAsToolexec() {
	dir := os.Getenv(archivesVariable)
	if dir == "" {
		return
	}
	if err := runTool(dir, os.Args[1], os.Args[2:]); err != nil {
		if !errors.As(err, new(*exec.ExitError)) {
			fmt.Fprintln(os.Stderr, "mutants:", err)
		}
		os.Exit(1)
	}
	os.Exit(0)
}

func runTool(dir, tool string, args []string) error {
	cmd := exec.Command(tool, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if filepath.Base(tool) != "compile" {
		return cmd.Run()
	}
	c, err := describeCompilation(args)
	if err != nil {
		return err
	}
	if !c.reusable {
		return cmd.Run()
	}
	// An archive is stored without its build ID, which the go command derives from the whole imports.
	stored, id := filepath.Join(dir, c.key), []byte(c.buildID)
	blank := bytes.Repeat([]byte("?"), len(id))
	if archive, err := os.ReadFile(stored); err == nil {
		return os.WriteFile(c.output, bytes.ReplaceAll(archive, quoted(blank), quoted(id)), 0o644)
	}
	if err := cmd.Run(); err != nil {
		return err
	}
	archive, err := os.ReadFile(c.output)
	if err != nil {
		return err
	}
	partial := fmt.Sprint(stored, ".", os.Getpid()) // other workers may be reading
	if err := os.WriteFile(partial, bytes.ReplaceAll(archive, quoted(id), quoted(blank)), 0o644); err != nil {
		return err
	}
	return os.Rename(partial, stored)
}

func quoted(buildID []byte) []byte { return fmt.Appendf(nil, "build id %q", buildID) }

// compilation is one run of the compiler.
type compilation struct {
	key             string // a hash of everything that the output depends on
	output, buildID string
	reusable        bool // the archive is its only output
}

func describeCompilation(args []string) (compilation, error) {
	var c compilation
	sum := sha256.New()
	for i := 0; i < len(args); i++ {
		var err error
		switch arg := args[i]; {
		case arg == "-asmhdr":
			return c, nil
		case arg == "-o":
			i++
			c.output = args[i]
		case arg == "-buildid":
			i++
			c.buildID = args[i]
		case arg == "-trimpath": // it names temporary directories
			i++
		case arg == "-importcfg":
			i++
			err = hashImports(sum, args[i])
		case arg == "-embedcfg": // it lists the files, which no build changes in place
			i++
			err = hashFile(sum, args[i])
		case strings.HasSuffix(arg, ".go"):
			fmt.Fprintln(sum, filepath.Base(arg))
			err = hashFile(sum, arg)
		case !strings.HasPrefix(arg, "-c="): // the number of threads
			fmt.Fprintln(sum, arg)
		}
		if err != nil {
			return c, err
		}
	}
	c.key, c.reusable = hex.EncodeToString(sum.Sum(nil)), c.buildID != ""
	return c, nil
}

func hashFile(sum io.Writer, path string) error {
	text, err := os.ReadFile(path)
	fmt.Fprintf(sum, "%x\n", sha256.Sum256(text))
	return err
}

// hashImports hashes the export data of the archives that an import configuration lists.
func hashImports(sum io.Writer, path string) error {
	config, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(config)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		if !strings.HasPrefix(name, "packagefile ") {
			fmt.Fprint(sum, line)
			continue
		}
		data, err := exportData(file)
		if err != nil {
			return err
		}
		fmt.Fprintf(sum, "%s %x\n", name, sha256.Sum256(data))
	}
	return nil
}

// exportData returns the first member of an archive, without the text that has its build ID.
func exportData(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const sizeAt, sizeEnd = 56, 66 // in the ar format's signature and first header
	header := make([]byte, sizeEnd+2)
	if _, err := io.ReadFull(f, header); err != nil {
		return nil, err
	}
	var size int
	if _, err := fmt.Sscan(string(header[sizeAt:sizeEnd]), &size); err != nil {
		return nil, fmt.Errorf("%s is no archive: %w", path, err)
	}
	member := make([]byte, size)
	if _, err := io.ReadFull(f, member); err != nil {
		return nil, err
	}
	_, data, found := bytes.Cut(member, []byte("\n$$B\n"))
	if !found {
		return nil, fmt.Errorf("%s has no export data", path)
	}
	return data, nil
}
