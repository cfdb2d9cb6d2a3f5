// Package install is a test: what users install works where there is no checkout.
package install
