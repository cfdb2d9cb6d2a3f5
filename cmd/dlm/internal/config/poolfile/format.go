package poolfile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"dlm/client"
)

// Format returns a file that Parse reads as exactly these slots. The YAML library's encoder would not
// escape the invisible characters that Parse replaces in a pasted value.
func Format(pool string, slots []client.Slot) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pool: %s\nslots:\n", scalar(pool))
	for _, slot := range slots {
		fmt.Fprintf(&b, "  - {name: %s, number: %d", scalar(slot.Name), slot.Number)
		for _, key := range slices.Sorted(maps.Keys(slot.Attributes)) {
			fmt.Fprintf(&b, ", %s: %s", key, scalar(slot.Attributes[key]))
		}
		b.WriteString("}\n")
	}
	return b.String()
}

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// keywords need quotes, because other YAML parsers read them as Booleans or as null.
var keywords = []string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}

// scalar quotes all but plain words. YAML knows each escape that Go uses for valid UTF-8.
func scalar(text string) string {
	isWord := strings.IndexAny(text, letters) == 0 && strings.Trim(text, letters+"0123456789._/-") == ""
	if isWord && !slices.Contains(keywords, strings.ToLower(text)) {
		return text
	}
	return strconv.Quote(text)
}
