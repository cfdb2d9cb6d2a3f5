package docs

import (
	"strings"

	"dlm/internal/acl"
)

// teams follows the steps that add a team, in two terminals: the operator's, and that of a team
// member who has only the three files that the operator hands out.
func (g guide) teams() {
	needsPrograms(g.t, "curl", "jq")
	if len(g.transcripts) != 6 {
		g.t.Fatalf("%s has %d console blocks: say who runs each", g.page, len(g.transcripts))
	}
	setUp, use, withdraw := g.transcripts[:2], g.transcripts[2:4], g.transcripts[4:]

	s := newSite(g.t, true)
	s.run("printf '%s\\n' 'alice operate' 'alice acquire,append *' >first.txt; dlm rights set first.txt --yes")
	local := strings.NewReplacer(
		"a.example:50051", s.Addresses[0],
		"b.example:50051", s.Addresses[1],
		"c.example:50051", s.Addresses[2],
	)
	g.dir = s.dir
	g.write("billing.txt", blocks(g.t, g.page, "text")[0])
	g.write("clusters.yaml", local.Replace(blocks(g.t, g.page, "yaml")[0]))

	operator := newTerminal(g.t, s.dir, strings.Join(s.Addresses, ","))
	operator.run(asAlice)
	operator.follow(g.page, setUp)
	operator.run("mkdir -p config/dlm && cp certs/ca.crt dana.token clusters.yaml config/dlm")

	member := newTerminal(g.t, s.dir, "")
	member.run("unset DLM_SERVER DLM_CLUSTERS_FILE; export XDG_CONFIG_HOME=$PWD/config; cd config/dlm")
	for _, transcript := range use {
		member.follow(g.page, []string{local.Replace(transcript)})
	}

	operator.run("{ dlm rights; echo '" + acl.Everybody + "'; } | dlm rights set -") // as in an older cluster
	operator.follow(g.page, withdraw)
}
