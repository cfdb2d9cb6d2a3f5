// Package output prints a result as a table or as JSON.
package output
