package grpcserver

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

func TestHTTPReadStaysWithOneFile(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		held := u.must("/v1/locks/reports/acquire", fields{})
		change := func(how string, body fields) {
			body["session"], body["token"], body["lock"] = held.Session, held.Token, "reports"
			u.must("/v1/files/report/"+how, body)
		}
		change("append", fields{"text": strings.Repeat("a", 1<<20)})
		download, err := u.c.Get("http://127.0.0.1/v1/files/report")
		if err != nil {
			t.Fatal(err)
		}
		defer download.Body.Close()
		synctest.Wait()
		nextPage := "/v1/files/report?offset=1048576&id=" + download.Header.Get("Dlm-File-Id")

		change("append", fields{"text": "more"})
		if got := u.get(nextPage); got.body != "more" {
			t.Errorf("the next page of a file that has grown: %d %s", got.Status, got.body)
		}

		change("delete", fields{})
		change("append", fields{"text": strings.Repeat("b", 1<<20)})
		if got := u.get(nextPage); got.Status != http.StatusNotFound {
			t.Errorf("the next page of a replaced file: %d %s", got.Status, got.body)
		}
		if got, err := io.ReadAll(download.Body); err == nil || bytes.Contains(got, []byte("b")) {
			t.Errorf("the download has %d bytes of the new file, and the error %v", bytes.Count(got, []byte("b")), err)
		}
	})
}
