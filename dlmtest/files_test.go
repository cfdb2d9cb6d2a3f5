package dlmtest_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"dlm/client"
	"dlm/dlmtest"
)

func TestReadStaysWithOneFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, ctx := dlmtest.Start(t), t.Context()
		l := mustLock(t, openSession(t, server), "reports")
		const part = 400 << 10
		write := func(letter string) {
			t.Helper()
			_, err := l.Append(ctx, "report", bytes.Repeat([]byte(letter), part))
			must(t, err)
		}
		write("a")
		f := server.Client().File(ctx, "report")
		_, err := f.Read(make([]byte, 1))
		must(t, err)

		write("a")
		server.Crash()
		server.Restart()
		if rest, err := io.ReadAll(f); err != nil || len(rest) != 2*part-1 {
			t.Fatalf("after an append and a restart: read %d more bytes, with the error %v", len(rest), err)
		}

		f.Seek(1)
		must(t, l.Delete(ctx, "report"))
		write("b")
		write("b")
		write("b")
		if rest, err := io.ReadAll(f); !errors.Is(err, client.ErrNotFound) || len(rest) > 0 {
			t.Fatalf("read %d bytes of the new file, with the error %v", len(rest), err)
		}

		f.Seek(0)
		if all, err := io.ReadAll(f); err != nil || len(all) != 3*part {
			t.Fatalf("after starting over: read %d bytes, with the error %v", len(all), err)
		}
	})
}
