package config

import (
	"maps"
	"net/url"
	"slices"
)

// dlm passes its connection settings on to nested commands as environment variables. This file lets a
// nested dlm tell those inherited values from values that the user has set since.

// inheritedVariable records which values an earlier dlm has passed on. A nested dlm and the libraries
// read it. A variable with any other value was set later, and takes precedence. The record is a URL
// query with the credentials and the fields below. For a cluster from a file it also has the
// cluster's name and addresses, so that a nested dlm does not send the credentials to another address.
const inheritedVariable = "DLM_INHERITED_CLUSTER"

const (
	fieldAddress = "address" // DLM_SERVER
	fieldChoice  = "choice"  // DLM_CLUSTER
	fieldFile    = "file"    // DLM_CLUSTERS_FILE
	fieldOwn     = "own"     // each setting that came from the user's own variable
)

const inheritedSource = "an earlier dlm"

// Variable is a change to the environment. An empty value removes the variable.
type Variable struct{ Name, Value string }

// Chooses reports whether the variable selects a cluster, or records a selection.
func (v Variable) Chooses() bool { return v.Name == Name.Variable() || v.IsRecord() }

// IsRecord reports whether this is inheritedVariable, which only records where the other variables came
// from.
func (v Variable) IsRecord() bool { return v.Name == inheritedVariable }

// Environment returns the variables with which a nested dlm or a library gets these settings without
// reading a file.
func (s Settings) Environment() (all []Variable) {
	passed := Values{}
	maps.Copy(passed, s.Values)
	if s.JobTokenFile != "" {
		passed[TokenFile] = Value{Text: s.JobTokenFile}
	}
	for _, k := range clusterKeys {
		all = append(all, Variable{k.Variable(), passed[k].Text})
	}
	record := url.Values{fieldAddress: {s.Values[Server].Text}, fieldFile: {s.file}}
	for _, k := range Credentials {
		if text := passed[k].Text; text != "" {
			record.Set(string(k), text)
		}
	}
	for _, k := range s.own {
		record.Add(fieldOwn, string(k))
	}
	if s.choice != "" {
		record.Set(fieldChoice, s.choice)
	}
	if s.Values.has(Name) {
		record.Set(string(Name), s.Values[Name].Text)
		record.Set(string(Server), s.listed)
	}
	return append(all, Variable{Name.Variable(), s.choice}, Variable{inheritedVariable, record.Encode()})
}

// inheritance is the value of inheritedVariable.
type inheritance struct{ url.Values }

func parseInheritance(text string) inheritance {
	record, err := url.ParseQuery(text)
	if err != nil {
		return inheritance{}
	}
	return inheritance{record}
}

// unchanged reports whether a variable still has the value that was passed on.
func (h inheritance) unchanged(vars Values, k Key) bool {
	field := string(k)
	switch k {
	case Name:
		field = fieldChoice
	case Server:
		field = fieldAddress
	}
	return vars[k].Text != "" && vars[k].Text == h.Get(field)
}

// setByDLM reports whether an enclosing dlm has set a variable, rather than the user.
func (h inheritance) setByDLM(vars Values, k Key) bool {
	return h.unchanged(vars, k) && !slices.Contains(h.Values[fieldOwn], string(k))
}

// hasOtherFile reports whether the user has named another file since.
func (h inheritance) hasOtherFile(file string) bool {
	return file != "" && h.Has(fieldFile) && file != h.Get(fieldFile)
}

// newChoice returns the name of the cluster that the user has chosen, by DLM_CLUSTER or DLM_CLUSTERS_FILE,
// since an enclosing dlm passed on its address. That choice replaces the address.
func (h inheritance) newChoice(in Input, flags, vars Values) (name Value, err error) {
	otherFile := h.hasOtherFile(in.Env[FileVariable])
	otherName := vars.has(Name) && !h.unchanged(vars, Name)
	switch {
	case flags.has(Name), flags.has(Server), !h.setByDLM(vars, Server), !otherFile && !otherName:
		return Value{}, nil
	case !slices.ContainsFunc(in.Files(), File.Exists):
		return Value{}, nil
	case vars.has(Name):
		return vars[Name], nil
	}
	f, former := in.Files()[0], h.Get(string(Name))
	if f.Default.Text == "" && f.Clusters[former] != nil {
		return Value{Text: former, Source: FileVariable}, nil
	}
	return f.Default, f.Err
}

// takeJobTokenFile removes from vars the token file that an enclosing `dlm lock` keeps for its audience,
// and returns it. That file is no setting of its own, so no audience yields to it. Only if the job has
// unset the audience does the file stay, like any other inherited one.
func (h inheritance) takeJobTokenFile(flags, vars Values) (audience, path string) {
	audience = h.Get(string(Audience))
	if audience == "" || flagOrVariable(flags, vars, Audience) == "" || !h.unchanged(vars, TokenFile) {
		return "", ""
	}
	path = vars[TokenFile].Text
	delete(vars, TokenFile)
	return audience, path
}

// dropReplacedByAudience removes the certificate and the access token that an enclosing dlm has set, if
// an audience was given since. The audience would otherwise yield to them.
func (h inheritance) dropReplacedByAudience(flags, vars Values) {
	if flagOrVariable(flags, vars, Audience) == "" {
		return
	}
	if h.setByDLM(vars, TokenFile) {
		delete(vars, TokenFile)
	}
	if h.setByDLM(vars, Cert) && !flags.has(CertKey) {
		delete(vars, Cert)
		delete(vars, CertKey)
	}
}

func flagOrVariable(flags, vars Values, k Key) string {
	if flags.has(k) {
		return flags[k].Text
	}
	return vars[k].Text
}

// dropReplacedToken removes an inherited access token if a certificate was given since. The server
// would prefer the token.
func (h inheritance) dropReplacedToken(flags, vars Values) {
	cert := flagOrVariable(flags, vars, Cert)
	if cert != "" && cert != h.Get(string(Cert)) && h.unchanged(vars, TokenFile) {
		delete(vars, TokenFile)
	}
}

// takeCluster returns the cluster that an earlier dlm has passed on, or nil. It moves the credentials
// that nobody has changed since from vars to that cluster.
func (h inheritance) takeCluster(vars Values) Values {
	if !h.Has(string(Server)) {
		return nil
	}
	cluster := Values{}
	for _, k := range []Key{Name, Server} {
		cluster[k] = Value{Text: h.Get(string(k)), Source: inheritedSource}
	}
	for _, k := range Credentials {
		if h.unchanged(vars, k) {
			cluster[k] = Value{Text: vars[k].Text, Source: inheritedSource}
			delete(vars, k)
		}
	}
	return cluster
}
