// Package wrap breaks text into lines for a terminal.
package wrap

import (
	"strings"
	"unicode/utf8"
)

// Fill puts as many words on each line as fit into width columns. The first line starts with first,
// and the others with indent spaces. A word is never split, even if it is wider than a line.
func Fill(first string, indent, width int, words []string) string {
	var b strings.Builder
	b.WriteString(first)
	column := utf8.RuneCountInString(first)
	for i, word := range words {
		length := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+length > width:
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += length
	}
	return b.String()
}

// List is like Fill for items that are separated by commas. It breaks a line inside an item only if
// the item is wider than a line.
func List(first string, indent, width int, items []string) string {
	var words []string
	for i, item := range items {
		if i < len(items)-1 {
			item += ","
		}
		if indent+utf8.RuneCountInString(item) > width {
			words = append(words, strings.Split(item, " ")...)
		} else {
			words = append(words, item)
		}
	}
	return Fill(first, indent, width, words)
}
