package inventory

import (
	"encoding/binary"
	"strings"
)

// sortableNumber encodes numbers separated by dots, such as "17.10", so that the encodings compare as
// the numbers do, part by part and whatever their size. ok is false for any other text.
//
// Each part becomes its length in two bytes, and then its digits, without leading zeros. Final parts
// that are zero are dropped, so "13" and "13.0" have one encoding.
func sortableNumber(text string) (sortable string, ok bool) {
	var encoded []byte
	significant := 0
	for part := range strings.SplitSeq(text, ".") {
		if part == "" || strings.Trim(part, digits) != "" {
			return "", false
		}
		part = strings.TrimLeft(part, "0")
		encoded = binary.BigEndian.AppendUint16(encoded, uint16(len(part)))
		encoded = append(encoded, part...)
		if part != "" {
			significant = len(encoded)
		}
	}
	return string(encoded[:significant]), true
}
