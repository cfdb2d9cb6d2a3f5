package acl

// Everybody is the rule that a new cluster under TLS starts with, beside its operator's. It allows
// every authenticated client everything but operate.
const Everybody = "* acquire,append,revoke,pools *"
