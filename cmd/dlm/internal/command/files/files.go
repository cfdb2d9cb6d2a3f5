package files

import (
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/samefile"
)

// FileView is one file as printed.
type FileView struct {
	File     string `json:"file" doc:"file name"`
	Lock     string `json:"lock" doc:"the lock that the file is bound to"`
	Length   uint64 `json:"length" doc:"length in bytes"`
	Checksum string `json:"crc32c" doc:"checksum of the whole file, in hexadecimal"`
}

func NewFiles(g *cli.Globals) *cobra.Command {
	var out output.Format
	cmd := &cobra.Command{
		Use:   "files [PREFIX]",
		Short: "List stored files and their locks",
		Long: `Lists the stored files whose names start with PREFIX (default: all). Shows each file's lock, its
length in bytes and its CRC-32C checksum.

A file is bound to the lock used for its first append.`,
		Example: `  dlm files
  dlm files logs/ -o json`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: complete.Files(g),
		RunE: func(_ *cobra.Command, args []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				read := func(ctx context.Context) iter.Seq2[*dlmv1.FileInfo, error] {
					return c.Files(ctx, strings.Join(args, ""))
				}
				head := []any{"FILE", "LOCK", "LENGTH", "CRC-32C"}
				return listing.Print(ctx, g, out, read, viewFile, head, func(w io.Writer, f FileView) {
					output.Line(w, human.Printable(f.File), human.Printable(f.Lock), f.Length, f.Checksum)
				})
			})
		},
	}
	out.Add(cmd)
	return cmd
}

func viewFile(f *dlmv1.FileInfo) FileView {
	return FileView{f.GetFile(), f.GetLock(), f.GetLength(), fmt.Sprintf("%08x", f.GetChecksum())}
}

// followInterval is how often `dlm cat -f` polls for new data.
const followInterval = 300 * time.Millisecond

func NewCat(g *cli.Globals) *cobra.Command {
	var follow bool
	var offset uint64
	cmd := &cobra.Command{
		Use:   "cat FILE",
		Short: "Print a stored file",
		Long: `Writes the contents of the stored file FILE to standard output.

The file may grow meanwhile. If it is deleted or replaced, dlm stops with exit code 73.

With -f, keeps printing new data until that happens, dlm is interrupted, or no server responds
within --connect-timeout (exit code 72).`,
		Example: `  dlm cat journal.log
  dlm cat journal.log --offset 4096 | tail
  timeout 2s dlm cat -f journal.log || true`,
		Args:              cmdline.OneName("cat", "file"),
		ValidArgsFunction: complete.Files(g),
		RunE: func(_ *cobra.Command, args []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				return cat(ctx, g, c, args[0], offset, follow)
			})
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing data as it is appended")
	cmd.Flags().Uint64Var(&offset, "offset", 0, "skip this many `bytes`")
	return cmd
}

// cat prints a file. --connect-timeout applies to each chunk, so the file may be of any size.
func cat(ctx context.Context, g *cli.Globals, c *client.Client, name string, offset uint64, follow bool) error {
	var same samefile.Check
	for {
		callCtx, cancel := g.WithTimeout(ctx)
		read := &dlmv1.ReadFile{File: name, Offset: offset, Bytes: ChunkBytes}
		a, err := c.Query(callCtx, fmt.Sprintf("read %q at %d", name, offset),
			&dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: read}})
		cancel()
		if err != nil {
			return err
		}
		file := a.GetFiles()[0]
		if !same.Page(file, offset, a.GetData()) {
			return exit.Errorf(exit.Absent, "%q was replaced during the read, at offset %d", name, offset)
		}
		if length := file.GetLength(); length < offset {
			return exit.Errorf(exit.Absent, "%q has only %d bytes, so offset %d is past its end (was it deleted "+
				"and recreated?)", name, length, offset)
		}
		if _, err := os.Stdout.Write(a.GetData()); err != nil {
			return err
		}
		offset += uint64(len(a.GetData()))
		if len(a.GetData()) > 0 {
			continue
		}
		if !follow {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(followInterval):
		}
	}
}

// ChunkBytes is how much of a file is sent or read at once.
const ChunkBytes = 256 << 10
