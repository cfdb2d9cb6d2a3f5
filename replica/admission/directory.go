package admission

import "fmt"

// Neighbors returns the paths, relative to a data directory, at which the server's data would be if
// --data were one level too deep or too shallow: the parent, and the subdirectories that the systemd
// unit and the Helm chart use. Data in a sibling directory, or further away, belongs to another server.
func Neighbors() []string { return []string{"..", "data", "dlm"} }

// Place is what a starting server finds at and around its data directory.
type Place struct {
	Path string
	// Used says that a server has kept its data there, even if it has since set that data aside.
	Used bool
	// Stores are the paths of the [Neighbors] that hold a server's data.
	Stores []string
}

// MayUse returns an error if the directory was never used but a neighbor holds data, because --data is
// then probably wrong. Starting there would create a second cluster, which grants the held locks again,
// or would replace a member that still has its data.
func MayUse(p Place) error {
	if p.Used || len(p.Stores) == 0 {
		return nil
	}
	return fmt.Errorf("the data directory %s has no data, but %s does, so --data is probably one level off; "+
		"use --data %[2]s, or add --allow-nested-data to start a separate server here", p.Path, p.Stores[0])
}
