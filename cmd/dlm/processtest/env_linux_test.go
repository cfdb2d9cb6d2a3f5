package processtest

import "testing"

func TestBareEnvKeepsTheSettingsInForce(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -ex; live=$DLM_SERVER; : >token
		after() { (eval "$(dlm env "$@")"; echo "$DLM_SERVER,${DLM_TOKEN_FILE-none}"); }
		test "$(DLM_TOKEN_FILE=token after)" = "$live,$PWD/token"
		export DLM_CLUSTERS_FILE=clusters.yaml
		echo "{default: dev, clusters: {prod: {server: 'p:1', token-file: token}, dev: {server: 'd:1'}}}" >clusters.yaml
		test "$(after)" = "$live,none"
		test "$(after --server o:1)" = o:1,none
		unset DLM_SERVER
		test "$(after)" = d:1,none
		dlm lock a --server "$live" -- dlm env | grep -F "$live"
		eval "$(dlm env prod)"
		test "$(after)" = "p:1,$PWD/token"
		test "$(after dev)" = d:1,none`)
}

// Another spelling of the server's address stands for a second cluster.
func TestInheritedTokenIsWithheldFromOtherServers(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -ex; other=localhost:${DLM_SERVER##*:}
		dlm rights token ci --file token
		{ echo 'ci acquire *'; echo 'ci operate'; dlm rights | grep '^ci token'; } >rules
		dlm rights set rules --yes
		dlm lock job --token-file token -- dlm lock own -- true
		dlm lock job --token-file token -- dlm lock named --server "$other" --token-file token -- true
		DLM_TOKEN_FILE=token dlm lock job -- dlm lock variable --server "$other" -- true
		exits 76 dlm lock job --token-file token -- dlm lock nested --server "$other" -- true
		eval "$(dlm acquire script --ttl 1m --token-file token --export)"
		dlm lock own -- true
		exits 76 dlm lock exported --server "$other" -- true`, "the inherited access token was withheld")
}
