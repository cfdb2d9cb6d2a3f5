// Package listing reads paginated lists, and prints them while they arrive.
package listing
