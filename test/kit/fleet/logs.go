package fleet

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"dlm/test/kit/rig"
)

// maxMessages bounds the summary of a log whose messages all differ.
const maxMessages = 60

// logSummary counts the messages in the members' JSON logs. It shows elections and their reasons
// even if a member is too slow to serve its metrics.
type logSummary struct {
	mu       sync.Mutex
	began    time.Time
	messages []logMessage
}

type logMessage struct {
	member, count int
	text          string
	first         time.Duration
}

// follow must be called before the members start.
func (l *logSummary) follow(c *rig.Cluster) {
	plain := c.Command
	c.Command = func(member int) *exec.Cmd {
		cmd := plain(member)
		cmd.Stderr = memberLog{l, member}
		return cmd
	}
}

func (l *logSummary) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began, l.messages = time.Now(), nil
}

func (l *logSummary) add(member int, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := func(m logMessage) bool { return m.member == member && m.text == text }
	if i := slices.IndexFunc(l.messages, same); i >= 0 {
		l.messages[i].count++
	} else if len(l.messages) < maxMessages {
		l.messages = append(l.messages, logMessage{member, 1, text, time.Since(l.began)})
	}
}

func (l *logSummary) print() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		fmt.Printf("%9s from %.1f s, member %d logged %d x: %s\n", "", m.first.Seconds(), m.member+1, m.count, m.text)
	}
}

// memberLog gets one line in each Write.
type memberLog struct {
	summary *logSummary
	member  int
}

func (w memberLog) Write(line []byte) (int, error) {
	var entry struct{ Msg string }
	if json.Unmarshal(line, &entry) == nil {
		w.summary.add(w.member, entry.Msg)
	}
	return len(line), nil
}
