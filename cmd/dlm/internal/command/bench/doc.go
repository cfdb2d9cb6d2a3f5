// Package bench implements `dlm bench`.
package bench
