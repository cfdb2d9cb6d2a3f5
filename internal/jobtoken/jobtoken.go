// Package jobtoken decides which servers may get the access token that a job has inherited from dlm.
// Any other server could use that token on the job's cluster.
//
// The libraries in sdk follow the same rule. sdk/testdata/inherited-token.json has the cases.
package jobtoken

import (
	"bytes"
	"cmp"
	"net/url"
	"os"
	"slices"
	"strings"

	"dlm/internal/reach"
)

const defaultServer = "127.0.0.1:50051"

// Withheld returns the text that explains a denial to a client that did not send the inherited token.
// option is the name of the flag or setting with which the user can name a token file.
func Withheld(option string) string {
	return "the inherited access token was withheld, because the client uses neither the inherited addresses " +
		"nor the inherited CA; to send it, name its file with " + option
}

// Origin is the cluster for which a token was passed on.
type Origin struct {
	addresses []string
	ca        string
}

// Find returns the origin of the access token in DLM_TOKEN_FILE, and whether the job inherited that
// token from dlm. If the user set the variable outside the job, the token does not count as inherited,
// and is as unrestricted as it is outside. dlm records the origin in DLM_INHERITED_CLUSTER.
func Find(getenv func(name string) string) (_ Origin, inherited bool) {
	return find(getenv, getenv("DLM_TOKEN_FILE"), "token-file")
}

// FindAudience is like [Find], for the tokens that dlm fetches for the audience in DLM_AUDIENCE. The
// libraries fetch none.
func FindAudience(getenv func(name string) string) (_ Origin, inherited bool) {
	return find(getenv, getenv("DLM_AUDIENCE"), "audience")
}

// find looks up the value of a credential's variable under its field in the record.
func find(getenv func(name string) string, value, field string) (_ Origin, inherited bool) {
	record, _ := url.ParseQuery(getenv("DLM_INHERITED_CLUSTER"))
	ca := record.Get("ca")
	if len(record) == 0 { // a container may get the variables without DLM_INHERITED_CLUSTER
		inherited, ca = getenv("DLM_LOCK") != "", getenv("DLM_CA")
	} else {
		inherited = value == record.Get(field) && !slices.Contains(record["own"], field)
	}
	recorded := strings.Join(slices.Concat(record["address"], record["server"]), ",")
	return Origin{split(cmp.Or(recorded, getenv("DLM_SERVER"), defaultServer)), ca}, inherited && value != ""
}

// Admits reports whether a client may send the token to these comma-separated addresses. ca is the file
// with which it verifies them, if any.
func (o Origin) Admits(addresses, ca string) bool {
	foreign := func(address string) bool { return !slices.Contains(o.addresses, address) }
	return !slices.ContainsFunc(split(addresses), foreign) || o.hasCA(ca)
}

func (o Origin) hasCA(ca string) bool {
	if ca == "" || o.ca == "" {
		return false
	}
	return ca == o.ca || sameContent(ca, o.ca)
}

// split returns the addresses without their schemes, and in lower case.
func split(list string) (addresses []string) {
	for address := range strings.SplitSeq(strings.ToLower(list), ",") {
		if address, _ = reach.CutHTTPS(strings.TrimSpace(address)); address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// sameContent reports whether two files have the same bytes. It reads only regular files, because a
// pipe can be read only once.
func sameContent(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA != nil || errB != nil || infoA.Size() != infoB.Size() {
		return false
	}
	if !infoA.Mode().IsRegular() || !infoB.Mode().IsRegular() {
		return false
	}
	contentA, errA := os.ReadFile(a)
	contentB, errB := os.ReadFile(b)
	return errA == nil && errB == nil && bytes.Equal(contentA, contentB)
}
