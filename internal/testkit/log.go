package testkit

import (
	"strings"
	"sync"
	"testing"
	"time"
)

// Log keeps what a process writes, and lets a test wait for a line.
type Log struct {
	mu      sync.Mutex // guards what follows
	text    strings.Builder
	closed  bool
	changed chan struct{} // closed and replaced at every change
}

// NewLog returns an empty log.
func NewLog() *Log { return &Log{changed: make(chan struct{})} }

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Write(p)
	l.announce()
	return len(p), nil
}

func (l *Log) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.announce()
}

func (l *Log) announce() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// String returns everything written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Tail returns the last lines.
func (l *Log) Tail(lines int) string {
	all := strings.Split(strings.TrimSpace(l.String()), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// Await returns the first line that holds the text.
func (l *Log) Await(t testing.TB, text string) string {
	t.Helper()
	deadline := time.After(Timeout)
	for {
		l.mu.Lock()
		content, closed, changed := l.text.String(), l.closed, l.changed
		l.mu.Unlock()
		for line := range strings.Lines(content) {
			if strings.Contains(line, text) {
				return line
			}
		}
		if closed {
			t.Fatalf("the process ended and never said %q; its log ends with:\n%s", text, l.Tail(10))
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("nothing said %q in time; the log ends with:\n%s", text, l.Tail(10))
		}
	}
}
