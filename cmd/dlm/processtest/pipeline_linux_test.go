package processtest

import (
	"testing"

	"dlm/internal/acl"
)

func TestNamedRuns(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -ex; url=https://ci.example/payments/deploy/pipelines/8800/jobs/17
		DLM_LABEL=overruled dlm lock a --label $url -- dlm lock b -- dlm locks >held
		grep -E "$url [^ ]+/[0-9]+" held; grep "$url (under session" held
		DLM_LABEL=run-1 dlm acquire c --ttl 1h; dlm locks c | grep run-1
		DLM_LABEL= dlm lock d -- true; dlm history d | grep ' true '
		exits 2 dlm acquire e --session 1 --label run-2
		dlm lock f --label "a b $(printf 'é%.0s' {1..300})" -- true; dlm history f | grep -E 'a b (é)+ [^ ]+/[0-9]+'
		dlm limits set text-bytes 2; dlm lock g --label run-3 -- true`,
		"dlm: warning: the label was cut")
}

func TestEnv(t *testing.T) {
	t.Parallel()
	wantOutput(t, "elsewhere:1", `set -ex; export DLM_CLUSTERS_FILE=clusters.yaml DLM_CERT=old DLM_CLUSTER=dev
		token="it's \$HOME"; : >"$token"
		echo "clusters: {prod: {server: 'p:1', token-file: $token}, dev: {server: 'p:1'}}" >clusters.yaml
		eval "$(dlm env prod)"
		test "$DLM_SERVER,$DLM_TOKEN_FILE,${DLM_CERT-none},${DLM_CLUSTER-none}" = "p:1,$PWD/$token,none,none"
		eval "$(DLM_CLUSTER=dev dlm env)"; test "${DLM_TOKEN_FILE-none}" = none
		for wrong in '' prd 'prod dev' 'prod --cluster dev' 'prod --ca=' --shell; do exits 2 eval "$(dlm env $wrong)"; done
		dlm env --cluster dev --export=fish`,
		"set -gx DLM_SERVER 'p:1'; set -e DLM_CA", "has dev, prod")
}

func TestCompletionSkipsShellCode(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e; dlm acquire 'a/$(id)' --ttl 1h; dlm acquire a/b --ttl 1h --label $'x\e[2J\ny'
		test "$(dlm __complete locks a)" = $'a/b\n:4'
		dlm __complete release --session ''`, "\t"+`x\x1b[2J\ny `)
}

// The dry run warns if, and only if, the real run refuses.
func TestDryRunWarns(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -ex
		try() {
			local code=$1 text=$2; shift 2
			dlm rights set - --dry-run "$@" <<<"$text" 2>said; cat said
			exits $((code == 0)) grep 'without --dry-run' said
			exits $code dlm rights set - "$@" <<<"$text" 2>/dev/null
		}
		try 2 ''
		try 76 'admin operate' --yes
		dlm rights token admin --file token; dlm rights token admin --file second
		try 2 'admin operate' --keep-tokens
		try 76 'alice operate' --keep-tokens --yes
		try 0 'admin operate' --keep-tokens --yes
		export DLM_TOKEN_FILE=token
		try 76 'alice operate' --keep-tokens --yes
		try 2 'admin operate'
		without() { dlm rights | grep -v "$(tr -d '\n' <$1 | sha256sum | cut -c-64)"; }
		try 76 "$(without token)"
		try 0 "$(without second)"`,
		"not authenticated", "add the line 'admin operate'", "invalidate the token that you use")
}

// Each of these files allows more than it seems to.
func TestRightsSetRefusesHiddenAccess(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -ex
		dlm rights token admin --file token
		printf '%s\n' 'admin operate' '`+acl.Everybody+`' '* quota locks=9' >first
		dlm rights set first --keep-tokens --yes; export DLM_TOKEN_FILE=token
		dlm rights token guest --expires 1h --file guest
		edit() { dlm rights | sed "$1" | dlm rights set - "${@:2}"; }

		exits 2 edit '$a ci quota locks=1' --yes
		edit '/^admin operate/a ci quota locks=1'

		exits 2 edit 's/ *#.*//'
		exits 2 edit 's/@expires=[^ ]*//'
		exits 2 edit 's/@expires=[^ ]*//; s/^guest/other/'
		edit 's/ *#.*//' --keep-tokens
		dlm rights | grep @expires=
		edit 's/@expires=[^ ]*//' --yes

		edit '$a backup operate'
		exits 2 edit '$a ci acquire ci/*'
		edit '$a ci acquire ci/*' --yes
		edit 's/^\* acquire.*/bob acquire bob/'`,
		"locks=1 can never apply", "remove the expiry of 1 access token", "Remove that * line")
}

func TestBackupOfAStoppedMember(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, stop := startServerOn(t, dir)
	_, stopSecond := startMember(t, addr)
	_, stopThird := startMember(t, addr)
	wantOutput(t, addr, "set -e; dlm members --wait 2m --voters 3; dlm append l file --data kept", "4 bytes")
	wantOutput(t, addr, "until grep -rq kept "+dir+"; do sleep 0.1; done; echo replicated", "replicated")
	stop()
	stopSecond()
	stopThird()
	restored := t.TempDir()
	wantOutput(t, "", "set -e; dlm backup b --data "+dir+"; dlm restore b --now --data "+restored,
		"may lack the latest writes", "revoked after the backup")
	addr, _ = startServerOn(t, restored)
	wantOutput(t, addr, "dlm cat file", "kept")
}
