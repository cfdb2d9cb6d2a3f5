package acl

import "testing"

func TestNarrowerThanEverybody(t *testing.T) {
	const first = "admin operate\n" + Everybody + "\n"
	for _, c := range []struct {
		before, after string
		want          int
	}{
		{first, first + "ci acquire ci/*", 1},
		{first, "admin operate\n*  acquire,append,revoke,pools  * # all\nci acquire ci/*", 1},
		{first, first + "* read public/*", 1},
		{first, first + "@t = @oidc:ci:* bob\n@t acquire t/*\n@t revoke t/*", 2},
		{first, first + "@t = @oidc:ci:*\n@t acquire t/*\n@oidc:ci:job acquire job", 0},
		{first, first + "backup operate\nbob acquire,operate *\nci quota locks=1", 0},
		{first, "admin operate\nci acquire ci/*", 0},
		{first, "admin operate\n* acquire *\nci append ci/*", 0},
		{first + "ci acquire ci/*", first + "ci acquire ci/*\nbackup operate", 0},
		{"admin operate", first + "ci acquire ci/*", 0},
	} {
		if got := NarrowerThanEverybody(c.before, c.after); len(got) != c.want {
			t.Errorf("%q after %q: got %v, want %d rules", c.after, c.before, got, c.want)
		}
	}
}
