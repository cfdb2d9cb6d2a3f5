package endings

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/test/kit/testsize"
)

var (
	all  = flag.Bool("all", false, "run every combination")
	seed = flag.Uint64("seed", 1, "seed of the sample")
)

// sampleSize is the number of combinations that run for each way and ending, without -all.
const sampleSize = 40

// maxBatch keeps the sessions of one client below the 1,024 that it closes in the background.
const maxBatch = 500

type options struct {
	minimum, lockDelay, holdLimit time.Duration
	background                    bool
}

func (o options) list(extra ...client.LockOption) []client.LockOption {
	list := []client.LockOption{client.AtLeast(o.minimum), client.LockDelay(o.lockDelay), client.HoldLimit(o.holdLimit)}
	if o.background {
		list = append(list, client.ReleaseInBackground())
	}
	return append(list, extra...)
}

func allOptions() (all []options) {
	for _, minimum := range []time.Duration{0, shortMinimum, longMinimum} {
		for _, delay := range []time.Duration{0, lockDelay} {
			for _, limit := range []time.Duration{0, holdLimit} {
				all = append(all, options{minimum, delay, limit, false}, options{minimum, delay, limit, true})
			}
		}
	}
	return all
}

// outcome is one call of SetOutcome.
type outcome struct {
	end    client.End
	exit   uint32 // 0 means none
	byStep bool
}

func outcomesWith(exit uint32) []outcome {
	all := []outcome{{end: client.Finished}}
	for end := range client.End(len(lossOf)) {
		all = append(all, outcome{end: end, exit: exit})
	}
	return all
}

func allSequences() [][]outcome {
	all := [][]outcome{nil}
	for _, first := range outcomesWith(1) {
		all = append(all, []outcome{first})
		for _, second := range outcomesWith(2) {
			all = append(all, []outcome{first, second})
		}
	}
	return all
}

type combination struct {
	way      *way
	ending   *ending
	options  options
	outcomes []outcome
	late     bool // the job declares the last outcome when it has been told to stop, and then unlocks
}

func (c combination) String() string {
	return fmt.Sprintf("options %+v, outcomes %+v, late %v", c.options, c.outcomes, c.late)
}

// mayBeLate reports whether the last outcome can follow the end of the hold. It must have an exit status,
// because one that the cluster has recorded cannot be taken back.
func (c combination) mayBeLate() bool {
	last := len(c.outcomes) - 1
	if c.ending.unlocks || last < 0 {
		return false
	}
	return !c.way.byStep[last] && c.outcomes[last].exit != 0
}

func combinationsOf(w *way, e *ending) (all []combination) {
	for _, o := range allOptions() {
		if e.needsHoldLimit && o.holdLimit == 0 {
			continue
		}
		for _, outcomes := range allSequences() {
			c := combination{way: w, ending: e, options: o, outcomes: outcomes}
			all = append(all, c)
			if c.mayBeLate() {
				c.late = true
				all = append(all, c)
			}
		}
	}
	return all
}

func TestCombinations(t *testing.T) {
	for i := range ways {
		for j := range endings {
			t.Run(ways[i].name+"/"+endings[j].name, func(t *testing.T) {
				if ways[i].name != "plain" && ways[i].name != "Do" {
					testsize.Slow(t)
				}
				t.Parallel()
				chosen := combinationsOf(&ways[i], &endings[j])
				if !*all {
					rng := rand.New(rand.NewPCG(*seed, uint64(i<<8|j)))
					rng.Shuffle(len(chosen), func(a, b int) { chosen[a], chosen[b] = chosen[b], chosen[a] })
					chosen = chosen[:sampleSize]
				}
				t.Logf("%d combinations", len(chosen))
				for batch := range slices.Chunk(chosen, maxBatch) {
					synctest.Test(t, func(t *testing.T) { runBatch(t, batch) })
				}
			})
		}
	}
}

// knownNames says how the combinations cover each LockOption, and each value of End.
var knownNames = map[string]string{
	"AtLeast": "an option", "LockDelay": "an option", "HoldLimit": "an option", "ReleaseInBackground": "an option",
	"Shared": "a way", "Permits": "a way", "Pool": "a way", "Weight": "a way", "Reentrant": "a way",
	"Select":          "a way",
	"Wait":            "it has no effect after the grant",
	"RefuseNamedPool": "it has no effect after the grant",
	"EvenDisabled":    "it has no effect after the grant",
	"Value":           "only lookups use it",
	"Finished":        "an outcome", "NotStarted": "an outcome", "OutOfLease": "an outcome",
	"OutOfHoldLimit": "an outcome", "Aborted": "an outcome",
}

func TestEveryOptionIsKnown(t *testing.T) {
	files, err := filepath.Glob("../../client/*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			for _, id := range optionsIn(decl) {
				found++
				if knownNames[id.Name] == "" {
					t.Errorf("client.%s is new: cross it with the others, and add it to the model and to knownNames", id.Name)
				}
			}
		}
	}
	if found != len(knownNames) {
		t.Errorf("package client has %d options and outcomes, but %d are known", found, len(knownNames))
	}
}

// optionsIn returns the exported function that returns a LockOption, or the block of constants of type End.
func optionsIn(decl ast.Decl) (names []*ast.Ident) {
	switch decl := decl.(type) {
	case *ast.FuncDecl:
		results := decl.Type.Results
		if decl.Name.IsExported() && results.NumFields() == 1 && isNamed(results.List[0].Type, "LockOption") {
			return []*ast.Ident{decl.Name}
		}
	case *ast.GenDecl:
		ofEnd := false
		for _, spec := range decl.Specs {
			if value, ok := spec.(*ast.ValueSpec); ok {
				ofEnd = ofEnd || isNamed(value.Type, "End")
				if ofEnd {
					names = append(names, value.Names...)
				}
			}
		}
	}
	return names
}

func isNamed(x ast.Expr, name string) bool {
	id, ok := x.(*ast.Ident)
	return ok && id.Name == name
}
