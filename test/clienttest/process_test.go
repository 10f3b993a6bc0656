package clienttest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	. "waggle/test/clienttest"
)

// process is one run of a subject's program.
type process struct {
	*testkit.Process
	t testing.TB

	mu sync.Mutex // guards what follows
	// unread is the incomplete last line of standard output.
	unread []byte
	events []Event
}

func (s *subject) start(t testing.TB, options Options) *process {
	t.Helper()
	encoded, err := json.Marshal(options)
	require.NoError(t, err)

	p := &process{t: t}
	command := append(s.prepare(t), string(encoded))
	environ := []string{"PYTHONPATH=" + testkit.Path(t, "clients/python/src")}
	p.Process = testkit.StartProgram(t, command[0], environ, p, command[1:]...)

	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			events := p.all()
			last, _ := json.Marshal(events[max(0, len(events)-8):]) // they were decoded from JSON
			t.Logf("the events of %s end with: %s", s.name, last)
			t.Logf("its log ends with:\n%s", p.Log.Tail(15))
		}
	})
	return p
}

// Write receives standard output.
func (p *process) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unread = append(p.unread, data...)
	for {
		line, rest, complete := bytes.Cut(p.unread, []byte("\n"))
		if !complete {
			return len(data), nil
		}

		var event Event
		if err := json.Unmarshal(line, &event); err != nil {
			p.t.Errorf("the program wrote %q, which is no event: %v", line, err)
		}
		p.events = append(p.events, event)
		p.unread = rest
	}
}

func (p *process) do(command Command) {
	p.t.Helper()
	input, ok := p.Stdin.(io.Writer)
	require.True(p.t, ok)
	require.NoError(p.t, json.NewEncoder(input).Encode(command))
}

func (p *process) release() { p.do(Command{Release: true}) }

// all returns the events so far.
func (p *process) all() []Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.events)
}

// seen returns the events of a kind so far. With IDs, it returns only those of these jobs.
func (p *process) seen(kind Kind, ids ...string) (events []Event) {
	for _, event := range p.all() {
		if event.Kind == kind && (len(ids) == 0 || slices.Contains(ids, event.ID)) {
			events = append(events, event)
		}
	}
	return events
}

// await is seen, once that has at least count events.
func (p *process) await(count int, kind Kind, ids ...string) (events []Event) {
	p.t.Helper()
	what := fmt.Sprintf("the program has reported %q %d times %v", kind, count, ids)

	eventually(p.t, what, func() bool {
		exited := p.hasExited()
		events = p.seen(kind, ids...)
		require.False(p.t, exited && len(events) < count, "the program exited before: %s", what)
		return len(events) >= count
	})
	return events
}

func (p *process) hasExited() bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

// stop stops a worker as an orchestrator does.
func (p *process) stop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	p.requireCleanExit()
}

// finish ends a producer.
func (p *process) finish() {
	p.t.Helper()
	require.NoError(p.t, p.Stdin.Close())
	p.requireCleanExit()
	require.Empty(p.t, p.seen(Failed))
}

func (p *process) requireCleanExit() {
	p.t.Helper()
	require.Zero(p.t, p.ExitCode(p.t, testkit.Timeout))
	for _, alarm := range []string{"never retrieved", "never awaited", "was destroyed", "MaxListenersExceeded"} {
		require.NotContains(p.t, p.Log.String(), alarm)
	}
}

// requireRefusal checks that the worker ends by itself with this error, and has run nothing.
func (p *process) requireRefusal(name string) {
	p.t.Helper()
	require.Equal(p.t, name, p.await(1, Stopped)[0].Error)
	require.Equal(p.t, 1, p.ExitCode(p.t, testkit.Timeout))
	require.Empty(p.t, p.seen(Started))
}

// requireOneAtATimePerKey checks that no key had two running handlers.
func (p *process) requireOneAtATimePerKey() {
	p.t.Helper()
	running := map[string]string{}
	for _, event := range p.all() {
		switch {
		case event.Key == "":
		case event.Kind == Started:
			require.Empty(p.t, running[event.Key], "%s started while its key was in use", event.ID)
			running[event.Key] = event.ID
		case event.Kind == Ended:
			delete(running, event.Key)
		}
	}
}

// mostRunning returns the largest number of handlers that ran at once.
func (p *process) mostRunning() (most int) {
	running := 0
	for _, event := range p.all() {
		if event.Kind == Started {
			running++
		}
		if event.Kind == Ended {
			running--
		}
		most = max(most, running)
	}
	return most
}

func idsOf(events []Event) (ids []string) {
	for _, event := range events {
		ids = append(ids, event.ID)
	}
	return ids
}

func attemptsOf(events []Event) (attempts []int) {
	for _, event := range events {
		attempts = append(attempts, event.Attempt)
	}
	return attempts
}

func idsByKey(events []Event) map[string][]string {
	ids := map[string][]string{}
	for _, event := range events {
		ids[event.Key] = append(ids[event.Key], event.ID)
	}
	return ids
}
