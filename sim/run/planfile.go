package run

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"dlm/internal/textfile"
	"dlm/sim/plan"
)

// PlanFormat is the version of plan files that this code writes and reads.
//
//	{"Format": 1, "Broke": "G5", "Plan": {"Seed": 3401, "Config": {...}, "Actors": [...], "Faults": [...]}}
//
// Times are in nanoseconds, and rates in parts per million. An unknown field is an error, because a
// partly understood plan could pass for the wrong reason.
const PlanFormat = 1

// PlanFile is a plan as it is saved.
type PlanFile struct {
	Format int
	// Broke is the guarantee that the plan violated when it was saved, if any.
	Broke string `json:",omitempty"`
	// Vary is the number of consecutive seeds to run the plan with, starting at its own. 0 = 1.
	// Latencies and crash points are drawn during the run and shift when the simulator changes, so a
	// single seed could stop reproducing the bug.
	Vary int `json:",omitempty"`
	Plan plan.Plan
}

// maxVary bounds PlanFile.Vary.
const maxVary = 1000

// Runs returns the file's plan once for each of its seeds (see Vary).
func (f PlanFile) Runs() []plan.Plan {
	var all []plan.Plan
	for i := range max(f.Vary, 1) {
		p := f.Plan
		p.Seed += uint64(i)
		all = append(all, p)
	}
	return all
}

// ErrPlanFile is wrapped by every error about the contents of a plan file.
var ErrPlanFile = errors.New("not a usable plan file")

// EncodePlan returns the text of a plan file, with one operation or fault per line.
func EncodePlan(p plan.Plan, broke string) ([]byte, error) {
	b, err := json.Marshal(PlanFile{Format: PlanFormat, Broke: broke, Plan: p})
	if err != nil {
		return nil, err
	}
	return layOut(b)
}

// DecodePlan parses a plan file. It rejects other formats, unknown fields, trailing data and invalid
// plans.
func DecodePlan(b []byte) (PlanFile, error) {
	var version struct{ Format *int }
	switch err := json.Unmarshal(b, &version); {
	case err != nil:
		return PlanFile{}, fmt.Errorf("%w: %s", ErrPlanFile, jsonProblem(b, err))
	case version.Format == nil:
		return PlanFile{}, fmt.Errorf("%w: it has no Format; this version writes and reads format %d",
			ErrPlanFile, PlanFormat)
	case *version.Format != PlanFormat:
		return PlanFile{}, fmt.Errorf("%w: it has format %d; this version reads format %d",
			ErrPlanFile, *version.Format, PlanFormat)
	}
	var f PlanFile
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return PlanFile{}, fmt.Errorf("%w: %s", ErrPlanFile, jsonProblem(b, err))
	}
	if f.Vary < 0 || f.Vary > maxVary {
		return PlanFile{}, fmt.Errorf("%w: Vary is %d; it must lie between 0 and %d", ErrPlanFile, f.Vary, maxVary)
	}
	if err := f.Plan.Check(); err != nil {
		return PlanFile{}, fmt.Errorf("%w: %w", ErrPlanFile, err)
	}
	return f, nil
}

// jsonProblem describes a decoding error, with its line number if that is known.
func jsonProblem(b []byte, err error) string {
	at := int64(-1)
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		at = syntax.Offset
	case errors.As(err, &kind):
		at = kind.Offset
	}
	if at < 0 || at > int64(len(b)) {
		return err.Error()
	}
	return fmt.Sprintf("line %d: %v", 1+bytes.Count(b[:at], []byte("\n")), err)
}

// LoadPlan reads a plan file. It looks for a relative name in the working directory and then in the
// module's root, because `go test` runs in the package's directory.
func LoadPlan(name string) (PlanFile, error) {
	b, err := textfile.Read(name)
	if errors.Is(err, os.ErrNotExist) && !filepath.IsAbs(name) {
		if root, rootErr := moduleRoot(); rootErr == nil {
			if again, againErr := textfile.Read(filepath.Join(root, name)); againErr == nil {
				b, err = again, nil
			}
		}
	}
	if err != nil {
		return PlanFile{}, err
	}
	f, err := DecodePlan(b)
	if err != nil {
		return PlanFile{}, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

// SavePlan writes a plan file atomically.
func SavePlan(name string, p plan.Plan, broke string) error {
	b, err := EncodePlan(p, broke)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return WriteWhole(name, b)
}

// WriteWhole replaces a file atomically.
func WriteWhole(name string, b []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	err = errors.Join(err, f.Chmod(0o644), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

// KeepFailure saves a failing plan under bin/, which git ignores, and returns its path relative to
// the module's root. tag distinguishes several plans of one seed.
func KeepFailure(p plan.Plan, broke, tag string) (string, error) {
	name := fmt.Sprintf("bin/failures/seed-%d%s.json", p.Seed, tag)
	path, err := FromRoot(name)
	if err != nil {
		return "", err
	}
	return name, SavePlan(path, p, broke)
}

// FromRoot resolves a path against the module's root. An absolute path is unchanged.
func FromRoot(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	root, err := moduleRoot()
	return filepath.Join(root, name), err
}

// moduleRoot returns the nearest directory with a go.mod, from the working directory upwards.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("there is no go.mod here or above")
		}
		dir = up
	}
}
