package docs

import (
	"regexp"
	"strings"
	"testing"
)

var (
	quoted = regexp.MustCompile(`'[^']*'|"[^"]*"|\$[?!]`)
	// By default an interactive zsh has no comments, rejects a pattern that matches no file, and expands "!" and "=word".
	specialInZsh = regexp.MustCompile(`[#*?\[!]|\s=\w`)
)

func pastesIntoZsh(command string) bool {
	bare := quoted.ReplaceAllStringFunc(command, func(text string) string {
		if text[0] == '"' && strings.Contains(text, "!") { // double quotes do not stop history expansion
			return "!"
		}
		return "_"
	})
	return !specialInZsh.MatchString(bare)
}

// TestReadme runs the first pages in bash, which accepts more than a default zsh.
func TestFirstPagesPasteIntoZsh(t *testing.T) {
	for _, page := range []string{"README.md", "docs/tutorial.md"} {
		var commands []string
		for _, language := range []string{"", "sh", "bash", "shell"} {
			commands = append(commands, blocks(t, page, language)...)
		}
		for _, transcript := range blocks(t, page, "console") {
			for _, s := range steps(transcript) {
				commands = append(commands, s.command)
			}
		}
		if len(commands) == 0 {
			t.Errorf("%s has no commands", page)
		}
		for _, command := range commands {
			if !pastesIntoZsh(command) {
				t.Errorf("%s: zsh would misread this. Move comments into the text, and use single quotes:\n%s", page, command)
			}
		}
	}
}

func TestTrapsOfZshAreFound(t *testing.T) {
	for command, want := range map[string]bool{
		`kill "$(cat LOCK)"   # the server's PID`: false,
		`make run # and serve`:                    false,
		`curl http://host/v1/locks?prefix=a`:      false,
		`echo "done!now"`:                         false,
		`test a =b`:                               false,
		`echo '[a] # b!' "it's $?"; kill $!`:      true,
		`dlm lock phones --select os=ios -- true`: true,
	} {
		if got := pastesIntoZsh(command); got != want {
			t.Errorf("%s: got %v, want %v", command, got, want)
		}
	}
}
