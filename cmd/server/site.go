package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"dlm/internal/wholefile"
	"dlm/wal/osfs"
)

// siteFile is the file in the data directory that records the site: a name for where the server runs,
// such as a Kubernetes namespace. It holds the first --site that the directory was started with, and a
// newline. A restore and a recovery make a new directory, which has no such file.
const siteFile = osfs.SiteName

// checkSite refuses a data directory that was copied from another site. The copy has the original
// members' addresses, and would take the place of a member that happens to be down.
func checkSite(dir, site string, logger *slog.Logger) error {
	if site == "" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(dir, siteFile))
	if errors.Is(err, fs.ErrNotExist) {
		// A full disk must not keep a member from starting.
		if err := recordSite(dir, site); err != nil {
			logger.Warn("cannot record the site in the data directory", "dir", dir, "error", err)
		}
		return nil
	}
	if err != nil {
		return err
	}
	if recorded := strings.TrimSuffix(string(text), "\n"); recorded != site {
		return fmt.Errorf("the data directory %s is a copy from the site %q, and this server is at %q. "+
			"It would contact the original cluster. To make it a cluster of its own, "+
			"use 'dlm members recover', or back it up and restore it", dir, recorded, site)
	}
	return nil
}

func recordSite(dir, site string) error {
	if err := osfs.New().MkdirAll(dir); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, siteFile+".*.tmp")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = fmt.Fprintln(f, site)
	if err := errors.Join(err, wholefile.Finish(f)); err != nil {
		return err
	}
	return wholefile.Publish(f.Name(), filepath.Join(dir, siteFile), false)
}
