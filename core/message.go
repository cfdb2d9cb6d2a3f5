package core

import "fmt"

// message is the text of a rejection, for people to read. Programs use the reason and the numbers.
//
// From Version4 on, the wording is not replicated state. A recorded response keeps its text, but Hash
// skips it, so members that word it differently still agree. In older entries the text is hashed, and
// must stay as it was released (message_v3.go). So a message is formatted only once it is known for
// which version.
//
// Released dlm commands match three things, which should stay: the prefix "the lock was revoked: ", the
// prefix "line " of syntax errors, and "allowed", "at most" or "shortest" where a value is out of range.
// The Python and TypeScript libraries of release 0.4 parse a fourth: "the label has N bytes, at most M".
type message struct {
	format string
	args   *[]any // a pointer, so that a rejection still fits into registers
}

// noMessage is what a check returns if it finds no problem.
var noMessage message

// messagef makes a message like fmt.Sprintf. An argument may itself be a message. The format must be a
// constant, and the arguments must not change afterwards. Without arguments it does not allocate.
func messagef(format string, args ...any) message {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}
	if len(args) == 0 {
		return message{format: format}
	}
	stored := args
	return message{format, &stored}
}

// String returns the current wording.
func (m message) String() string { return m.text(NewestVersion) }

// text returns the wording for an entry of the given batch version.
func (m message) text(version uint64) string {
	format := m.format
	if version < Version4 {
		format = version3Format(format)
	}
	if m.args == nil {
		return format
	}
	args := make([]any, len(*m.args))
	for i, arg := range *m.args {
		if inner, ok := arg.(message); ok {
			arg = inner.text(version)
		}
		args[i] = arg
	}
	return fmt.Sprintf(format, args...)
}
