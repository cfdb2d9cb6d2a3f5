// Package suspect examines a command line as it was typed, to explain two mistakes: a misplaced access
// token, and several names before the "--" of `dlm lock`.
package suspect
