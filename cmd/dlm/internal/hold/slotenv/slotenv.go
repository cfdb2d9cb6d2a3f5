// Package slotenv turns the named slots of a hold into environment variables.
package slotenv

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"dlm/client"
	"dlm/internal/inventory"
)

const prefix = "DLM_SLOT_"

// envRecord has the number of slots and the suffixes of their variables, as in "2,DIRTY,NAME,NUMBER,OS".
// It lets the next hold unset those variables, and spare a user's own with the same prefix.
const envRecord = "DLM_SLOTS_DESCRIBED"

// Variable is a variable to set. Its name is safe in shell code, and its value may be empty.
type Variable struct{ Name, Value string }

// Of returns the variables that describe slots, both together and one by one.
func Of(slots []client.Slot) (all []Variable) {
	if len(slots) == 0 {
		return nil
	}
	suffixes := suffixesOf(slots)
	for _, suffix := range suffixes {
		values := make([]string, len(slots))
		for i, slot := range slots {
			values[i] = valueOf(slot, suffix)
			all = append(all, Variable{indexed(i, suffix), values[i]})
		}
		together := strings.Join(values, ",")
		if suffix == "DIRTY" {
			together = slices.Max(values)
		}
		all = append(all, Variable{prefix + suffix, together})
	}
	return append(all, Variable{envRecord, fmt.Sprintf("%d,%s", len(slots), strings.Join(suffixes, ","))})
}

// Inherited returns the names of the variables that dlm has set for an earlier or enclosing hold.
func Inherited() (names []string) {
	fields := strings.Split(os.Getenv(envRecord), ",")
	count, err := strconv.Atoi(fields[0])
	if err != nil || count > inventory.MaxSlots {
		return nil
	}
	for _, suffix := range slices.DeleteFunc(fields[1:], isUnsafe) {
		names = append(names, prefix+suffix)
		for i := range count {
			names = append(names, indexed(i, suffix))
		}
	}
	return append(names, envRecord)
}

// Replace returns env with the variables of slots instead of the inherited ones.
func Replace(env []string, slots []client.Slot) []string {
	outdated := map[string]bool{}
	for _, name := range Inherited() {
		outdated[name] = true
	}
	var result []string
	for _, v := range Of(slots) {
		outdated[v.Name] = true
		result = append(result, v.Name+"="+v.Value)
	}
	for _, entry := range env {
		if name, _, _ := strings.Cut(entry, "="); !outdated[name] {
			result = append(result, entry)
		}
	}
	return result
}

func indexed(i int, suffix string) string { return fmt.Sprintf("%s%d_%s", prefix, i, suffix) }

func suffixesOf(slots []client.Slot) []string {
	suffixes := []string{"DIRTY", "NAME", "NUMBER"}
	for _, slot := range slots {
		for key := range slot.Attributes {
			suffixes = append(suffixes, strings.ToUpper(key))
		}
	}
	slices.Sort(suffixes)
	return slices.DeleteFunc(slices.Compact(suffixes), isUnsafe)
}

// isUnsafe repeats the server's rule for keys, because a shell evaluates the names unquoted.
func isUnsafe(suffix string) bool {
	return suffix == "" || strings.Trim(suffix, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != ""
}

func valueOf(slot client.Slot, suffix string) string {
	switch suffix {
	case "NAME":
		return slot.Name
	case "NUMBER":
		return strconv.FormatUint(slot.Number, 10)
	case "DIRTY":
		if slot.Dirty {
			return "1"
		}
		return "0"
	}
	return slot.Attributes[strings.ToLower(suffix)]
}
