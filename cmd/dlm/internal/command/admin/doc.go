// Package admin implements the commands with which an operator restrains clients: limits and revoke.
package admin
