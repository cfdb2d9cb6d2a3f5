//go:build linux

package main

import (
	"strings"
	"testing"

	"dlm/test/chaos/seen"
)

func event(kind seen.Kind, call, ret int64, thread int, token uint64) seen.Event {
	return seen.Event{Kind: kind, Call: call, Return: ret, Thread: thread, Token: token, Lock: "a"}
}

func file(e seen.Event, offset uint64, data string) seen.Event {
	e.File, e.Offset, e.Data = "a", offset, data
	return e
}

func shared(e seen.Event) seen.Event { e.Shared = true; return e }

func TestJudge(t *testing.T) {
	read := func(call int64, data string) seen.Event {
		return seen.Event{Kind: seen.Read, Call: call, Return: call + 1, File: "a", Data: data}
	}
	first := []seen.Event{
		event(seen.Granted, 10, 20, 1, 5), event(seen.Believed, 21, 22, 1, 5),
		file(event(seen.Trying, 23, 24, 1, 5), 0, "one\n"), file(event(seen.Appended, 24, 30, 1, 5), 0, "one\n"),
		event(seen.Believed, 31, 32, 1, 5), event(seen.Released, 33, 40, 1, 5),
	}
	for _, c := range []struct {
		name, wrong string
		then        []seen.Event
	}{
		{"one after the other", "", []seen.Event{
			event(seen.Granted, 15, 50, 2, 6), event(seen.Believed, 51, 52, 2, 6), event(seen.Refused, 60, 70, 1, 5), read(80, "one\n"),
		}},
		{"a token again", "G3", []seen.Event{event(seen.Granted, 50, 60, 2, 5)}},
		{"a smaller token", "G3", []seen.Event{event(seen.Granted, 50, 60, 2, 4)}},
		{"two believe", "G2", []seen.Event{event(seen.Granted, 15, 25, 2, 6), event(seen.Believed, 26, 27, 2, 6)}},
		{"a reader beside a writer", "G2", []seen.Event{shared(event(seen.Granted, 15, 25, 2, 6)), shared(event(seen.Believed, 26, 27, 2, 6))}},
		{"an append is lost", "order", []seen.Event{read(80, "")}},
		{"an append is there twice", "order", []seen.Event{read(80, "one\none\n")}},
		{"an append that nobody was told of", "", []seen.Event{
			event(seen.Granted, 15, 50, 2, 6), file(event(seen.Trying, 51, 52, 2, 6), 0, "two\n"), read(80, "one\ntwo\n"),
		}},
		{"a released token is current", "order", []seen.Event{event(seen.Current, 50, 60, 1, 5)}},
		{"a stale read", "order", []seen.Event{
			event(seen.Granted, 15, 50, 2, 6), file(event(seen.Appended, 51, 52, 2, 6), 4, "two\n"), read(80, "one\n"),
		}},
	} {
		_, err := judge(append(append([]seen.Event{}, first...), c.then...))
		if (err == nil) != (c.wrong == "") || err != nil && !strings.Contains(err.Error(), c.wrong) {
			t.Errorf("%s: %v, want %q", c.name, err, c.wrong)
		}
	}
}
