package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"dlm/internal/jobtoken"
)

// DefaultServer is the address if nothing else names one, and DefaultSource is then its source.
const (
	DefaultServer = "127.0.0.1:50051"
	DefaultSource = "the default"
)

// Input is everything that the settings depend on.
type Input struct {
	Flags map[Key]string
	Env   map[string]string
	// Files returns the files, the user's first. Merge does not call it if an address is given and no
	// cluster is named, so that no file can affect such a script.
	Files func() []File
}

// Settings is the result of Merge.
type Settings struct {
	// Values always has Server. It has Name only if a cluster's settings apply.
	Values Values
	// Withheld is set if a cluster was chosen or inherited, but its credentials are not used because it
	// does not list the address in Server.
	Withheld bool
	// TokenWithheld is set if the job has inherited an access token that these servers must not get.
	// AudienceWithheld says the same of the tokens for an inherited audience.
	TokenWithheld, AudienceWithheld bool
	// JobTokenFile is the file in which a `dlm lock` keeps a token for the audience in Values, or "".
	// Environment passes it on as the token file, for the libraries.
	JobTokenFile string
	// listed is the applied cluster's list of addresses, of which Server may be a part.
	listed string
	// Environment also passes these on to nested commands:
	choice string // DLM_CLUSTER, unless it is overruled
	file   string // DLM_CLUSTERS_FILE
	own    []Key  // the settings that came from the user's own variables
}

// Merge combines the settings: flags win over variables, and variables over a cluster from a file. A
// cluster contributes nothing unless it lists every address that will be called. Whatever an earlier
// dlm has passed on yields to what the user has set since.
func Merge(in Input) (Settings, error) {
	flags, vars := given(in)
	h := parseInheritance(in.Env[inheritedVariable])
	jobAudience, jobTokenFile := h.takeJobTokenFile(flags, vars)
	h.dropReplacedByAudience(flags, vars)
	h.dropReplacedToken(flags, vars)
	hasToken, hasAudience := vars.has(TokenFile), vars.has(Audience)
	own := maps.Clone(vars)
	maps.DeleteFunc(own, func(k Key, _ Value) bool { return k != Name && h.setByDLM(vars, k) })
	chosen, err := h.newChoice(in, flags, vars)
	if err != nil {
		return Settings{}, err
	}
	if chosen.Text != "" {
		h, vars = inheritance{}, maps.Clone(own)
		vars[Name] = chosen
	}
	outer := h.takeCluster(vars)
	if vars.has(Server) && h.unchanged(vars, Name) && !h.hasOtherFile(in.Env[FileVariable]) {
		delete(vars, Name) // the earlier dlm has applied it
	}
	cluster, err := choose(flags, vars, outer, in.Files)
	if err != nil {
		return Settings{}, err
	}
	if outer != nil && takesOwnCredentials(flags, vars, cluster) {
		for _, k := range Credentials {
			if own.has(k) {
				vars[k] = own[k]
			}
		}
	}
	if err := settleAddress(flags, vars, cluster, outer); err != nil {
		return Settings{}, err
	}
	s := combine(flags, vars, cluster, outer)
	withholdsToken := hasToken && s.leavesOrigin(jobtoken.Find, in)
	withholdsAudience := hasAudience && s.leavesOrigin(jobtoken.FindAudience, in)
	if withholdsToken {
		delete(vars, TokenFile)
	}
	if withholdsAudience {
		delete(vars, Audience)
	}
	s = combine(flags, vars, cluster, outer) // a named cluster may have its own credentials
	s.TokenWithheld = withholdsToken && !s.Values.has(TokenFile) && !s.Values.has(Audience)
	s.AudienceWithheld = withholdsAudience && !s.Values.Authenticates()
	if s.Values[Audience].Text == jobAudience {
		s.JobTokenFile = jobTokenFile
	}
	s.file = in.Env[FileVariable]
	s.keepOwn(own, flags, cluster)
	return s, nil
}

// leavesOrigin reports whether the job has inherited a credential that was meant for other servers than
// the chosen ones. find says which credential.
func (s Settings) leavesOrigin(find func(getenv func(string) string) (jobtoken.Origin, bool), in Input) bool {
	origin, inherited := find(func(name string) string { return in.Env[name] })
	return inherited && !origin.Admits(s.Values[Server].Text, s.Values[CA].Text)
}

// takesOwnCredentials reports whether a nested command calls a cluster other than the inherited one with
// the credentials in the user's own variables, as it would outside the job.
func takesOwnCredentials(flags, vars, cluster Values) bool {
	switch {
	case flags.has(Name):
		return cluster.lists(vars[Server].Text)
	case cluster[Name].Source == inheritedSource:
		return !cluster.lists(cmp.Or(flags[Server].Text, vars[Server].Text))
	}
	return true
}

// keepOwn records which of the user's variables are still in force.
func (s *Settings) keepOwn(own, flags, cluster Values) {
	for _, k := range clusterKeys {
		if own.has(k) && own[k].Text == s.Values[k].Text {
			s.own = append(s.own, k)
		}
	}
	choice := own[Name].Text
	byName := flags.has(Name) && flags[Name].Text != choice
	byAddress := s.Withheld && cluster[Name].Text == choice
	if !byName && !byAddress { // an overruled name would lead a nested dlm elsewhere
		s.choice = choice
	}
}

// combine takes each setting from the flags, or else from the variables, or else from the chosen
// cluster. outer is the cluster that an earlier dlm has passed on, or nil.
func combine(flags, vars, cluster, outer Values) Settings {
	s := Settings{Values: Values{}}
	for _, k := range clusterKeys {
		if flags.has(k) {
			s.Values[k] = flags[k]
		} else if vars.has(k) {
			s.Values[k] = vars[k]
		}
	}
	s.Values.dropOverruledAudience()
	applies := cluster != nil && (!s.Values.has(Server) || cluster.lists(s.Values[Server].Text))
	if applies {
		s.listed = cluster[Server].Text
		s.Values.fillFrom(cluster)
		s.Values.dropOverruledAudience()
		return s
	}
	s.Withheld = cluster != nil
	if !s.Values.has(Server) {
		s.Values[Server] = Value{Text: DefaultServer, Source: DefaultSource}
	}
	// A script with its own credentials may have set DLM_CA to the inherited value. A CA is no secret.
	if s.Values.Authenticates() && outer.has(CA) && !s.Values.has(CA) {
		s.Values[CA] = outer[CA]
	}
	return s
}

// given returns the settings of the flags and of the variables.
func given(in Input) (flags, vars Values) {
	flags, vars = Values{}, Values{}
	for _, k := range Keys {
		if text, ok := in.Flags[k]; ok {
			flags[k] = Value{Text: text, Source: "--" + string(k)}
		}
		if text, ok := in.Env[k.Variable()]; ok {
			vars[k] = Value{Text: text, Source: k.Variable()}
		}
	}
	return flags, vars
}

// choose returns the cluster that is named, inherited or the default, or nil.
func choose(flags, vars, outer Values, files func() []File) (Values, error) {
	addressed := flags.has(Server) || vars.has(Server)
	switch {
	case flags.has(Name):
		return find(files(), flags[Name])
	case vars.has(Name) && addressed && !slices.ContainsFunc(files(), File.Exists):
		return outer, nil // without files, the script may use DLM_CLUSTER for something else
	case vars.has(Name):
		return find(files(), vars[Name])
	case addressed:
		return outer, nil
	}
	for _, f := range files() {
		if f.Err != nil {
			return nil, f.Err
		}
		if f.Default.Text != "" {
			return find(files(), f.Default)
		}
	}
	return nil, nil
}

// find returns the first cluster of that name. Definitions are never mixed, because one file's
// credentials would then go to the other's addresses.
func find(files []File, name Value) (Values, error) {
	if name.Text == "" {
		return nil, fmt.Errorf("%s is empty; name a cluster, or omit it", name.Source)
	}
	var searched []string
	for _, f := range files {
		if f.Err != nil {
			return nil, f.Err
		}
		if found, ok := f.Clusters[name.Text]; ok {
			cluster := maps.Clone(found)
			cluster[Name] = name
			return cluster, nil
		}
		searched = append(searched, "\n  "+f.Summary())
	}
	return nil, fmt.Errorf("%s: no such cluster%s", name.Source, strings.Join(searched, ""))
}

// settleAddress removes the variables that a named cluster overrules. It refuses an address that the
// named cluster does not list, if both come from flags or both from variables: either guess could take
// the lock in the wrong cluster.
func settleAddress(flags, vars, cluster, outer Values) error {
	if cluster == nil || cluster[Name].Source == inheritedSource {
		return nil
	}
	foreign := func(v Values) bool { return v.has(Server) && !cluster.lists(v[Server].Text) }
	inherited := outer.lists(vars[Server].Text)
	switch {
	case flags.has(Name) && foreign(flags):
		return disagreement(flags, cluster)
	case flags.has(Name) && foreign(vars) && !inherited:
		clear(vars) // the credentials in the variables are those of DLM_SERVER
	case flags.has(Name), foreign(vars) && inherited:
		delete(vars, Server)
	case foreign(vars) && !flags.has(Server):
		return disagreement(vars, cluster)
	}
	return nil
}

func disagreement(v, cluster Values) error {
	return fmt.Errorf("%s is not among the addresses of the cluster %s (%s); omit either %[1]s or %[4]s",
		v[Server].Source, v[Name].Text, cluster[Server].Source, v[Name].Source)
}

// dropOverruledAudience lets an audience yield to a certificate or a token file.
func (v Values) dropOverruledAudience() {
	if v[Cert].Text != "" || v[CertKey].Text != "" || v[TokenFile].Text != "" {
		delete(v, Audience)
	}
}

// fillFrom adds the cluster's settings that v lacks. If v has a certificate, a token file or an audience,
// it gets neither of the others, because a second credential could change the client's identity or be
// unreadable.
func (v Values) fillFrom(cluster Values) {
	hasCert := v[Cert].Text != "" || v[CertKey].Text != ""
	hasAudience := v[Audience].Text != ""
	hasToken := v[TokenFile].Text != "" || hasAudience
	replaced := map[Key]bool{TokenFile: hasCert || hasAudience, Cert: hasToken && !hasCert, CertKey: hasToken && !hasCert}
	for _, k := range Keys {
		if cluster.has(k) && !v.has(k) && !replaced[k] {
			v[k] = cluster[k]
		}
	}
}
