package yamlfile

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

const (
	usualTabStop = 8
	listTabStop  = 2 // aligns the further keys of a list's item with the one after its "- "
)

// Text undoes what editors and web pages do to a file, and keeps its line numbers.
func Text(data []byte) string {
	text := strings.ToValidUTF8(decodeUTF16(data), "\ufffd") // a comment may be in Latin-1
	return strings.NewReplacer(
		"\r\n", "\n", "\r", "\n",
		"\ufeff", "", "\u200b", "", // byte order mark, zero-width space
		"\u00a0", " ", // no-break space
		"\x1a", "", // the end of a file under DOS
	).Replace(text)
}

func expandIndents(text string, tabStop int) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(expandIndent(line, tabStop))
	}
	return b.String()
}

// decodeUTF16 recognizes UTF-16 by its byte order mark, or by the zero half of its first character.
func decodeUTF16(data []byte) string {
	var order binary.ByteOrder
	switch {
	case len(data) < 2:
		return string(data)
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}), data[1] == 0:
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}), data[0] == 0:
		order = binary.BigEndian
	default:
		return string(data)
	}
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}

// expandIndent replaces leading tabs, which YAML forbids.
func expandIndent(line string, tabStop int) string {
	rest := strings.TrimLeft(line, " \t")
	width := 0
	for _, c := range line[:len(line)-len(rest)] {
		width++
		for c == '\t' && width%tabStop != 0 {
			width++
		}
	}
	return strings.Repeat(" ", width) + rest
}
