package acl

// Everybody is the rule that release 0.12 gave a new cluster under TLS, in addition to the rule for its
// operator. It gives every authenticated client all permissions except operate.
const Everybody = "* acquire,append,revoke,pools *"

// AllowsEverybody reports whether a text has the rule [Everybody].
func AllowsEverybody(text string) bool { return statements(text)[Everybody] }
