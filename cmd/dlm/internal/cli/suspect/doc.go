// Package suspect finds the slips that leave a command line valid, and the line that was probably
// meant. It only advises: dlm runs the line as it was typed.
package suspect
