//go:build release0.3 || release0.4 || release0.5

package wholecluster

func limitInflight(int64) {}
