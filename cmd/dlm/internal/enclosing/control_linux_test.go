package enclosing

import (
	"encoding/json"
	"net"
	"strings"
	"testing"
)

// An enclosing dlm that knows only = and != would take "version>=13" for a term that every slot meets.
func TestComparisonsNeedAnAnnouncement(t *testing.T) {
	for _, c := range []struct {
		selector  string
		announced bool
		admitted  bool
	}{
		{"version>=13", true, true},
		{"version>=13", false, false},
		{"os=ios,version<13", false, false},
		{"note=a<b", false, true},
	} {
		ln, err := net.Listen("unix", t.TempDir()+"/s")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		go admitAll(ln, Response{Pools: true, Selectors: true, Comparisons: c.announced})
		control, err := Dial(Hold{Address: ln.Addr().String()})
		if err != nil {
			t.Fatal(err)
		}
		defer control.Close()
		_, err = control.Enter(t.Context(), Entry{Shared: true, Pool: true, Weight: 1, Selector: c.selector})
		if c.admitted != (err == nil) || err != nil && !strings.Contains(err.Error(), "too old for >= and <") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func admitAll(ln net.Listener, resp Response) {
	conn, err := ln.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	for in := json.NewDecoder(conn); in.Decode(new(Request)) == nil; {
		_ = json.NewEncoder(conn).Encode(resp)
	}
}
