package acl

// Everybody is the rule that release 0.12 gave a new cluster under TLS, beside its operator's. It allows
// every authenticated client everything but operate.
const Everybody = "* acquire,append,revoke,pools *"

// AllowsEverybody reports whether a text has the rule [Everybody].
func AllowsEverybody(text string) bool { return statements(text)[Everybody] }
