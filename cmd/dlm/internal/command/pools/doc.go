// Package pools has `dlm pools` and its subcommands, which list, resize and repair pools.
package pools
