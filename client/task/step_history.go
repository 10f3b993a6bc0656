package task

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/client"
	"waggle/client/internal/steporder"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

const (
	// grace is how long an outcome waits for an earlier one that the handler has not asked for. A deploy may have
	// removed that step. testGrace replaces it under package waggletest.
	grace     = time.Second
	testGrace = 200 * time.Millisecond

	// abandonedSuffix ends the name of the error of a wait, because the wait itself may be stored too.
	abandonedSuffix = "#abandoned"
	// nameDigestLength is the part of a digest that replaces the end of a name which leaves no room for a suffix.
	nameDigestLength = 16
)

func (r *stepRun) inTest() bool { return r.job.definition.app.inTest.Load() }

func (r *stepRun) grace() time.Duration {
	if r.inTest() {
		return testGrace
	}
	return grace
}

// history is what earlier runs have stored, and the order in which this run hands outcomes to the handler.
type history struct {
	// read has the entries in the broker's order, and entries has them by name.
	read    []*entry
	entries map[string]*entry
	order   *steporder.Order
	// hasWorkflows is client.StepList.Workflows.
	hasWorkflows bool
	// undoing is nil unless the job is being undone.
	undoing *undoing
	// watched has the stored waits that need no request of their own until a look finds them over; see watcher.
	watched map[string]bool
	// storing is a lock. It is held from a request until the run has taken in the response, so that outcomes have the
	// same order here and in the broker. Its holder can wait for a timer, which under synctest rules out a mutex.
	storing chan struct{}
}

// entry is a stored step, error, wait or patch.
type entry struct {
	client.JobStep
	// index is its place in history.read.
	index int
	// failure is the value of an error.
	failure failure
	// turn is nil for what is no outcome, and for a step that was abandoned while it ran.
	turn *steporder.Turn
	// isAsked says that this run has come to it. The run's mutex guards it.
	isAsked bool
}

func newHistory(list client.StepList, grace time.Duration) *history {
	h := &history{
		entries: make(map[string]*entry, len(list.Steps)), order: steporder.New(grace),
		hasWorkflows: list.Workflows, storing: make(chan struct{}, 1),
	}
	var outcomes []*entry
	for i, step := range list.Steps {
		e := &entry{JobStep: step, index: i}
		if step.Kind == stepinfo.KindError {
			_ = json.Unmarshal(step.Value, &e.failure) // what is damaged lacks a chain, like the error of another SDK
		}

		h.read = append(h.read, e)
		h.entries[step.Name] = e
		if hasOutcome(step.Kind) && step.State != stepinfo.Waiting && !e.failure.WasRunning {
			outcomes = slices.Insert(outcomes, placeOf(e, outcomes), e)
		}
	}

	for _, e := range outcomes {
		e.turn = h.order.Expect(e.JobStep, h.wasAbandoned(e) || strings.HasSuffix(e.Name, lateSuffix))
	}
	return h
}

// hasOutcome reports whether the kind has a place in the order.
func hasOutcome(kind stepinfo.Kind) bool {
	return kind != stepinfo.KindRetry && kind != stepinfo.KindPatch
}

func (h *history) wasAbandoned(e *entry) bool {
	return e.Kind.IsWait() && h.entries[withSuffix(e.Name, abandonedSuffix)] != nil
}

// openWaits returns the names of the waits whose outcome the handler is still to get.
func (h *history) openWaits() (names []string) {
	for _, e := range h.read {
		if e.State == stepinfo.Waiting && hasOutcome(e.Kind) && !h.wasAbandoned(e) {
			names = append(names, e.Name)
		}
	}
	return names
}

func (h *history) maxValueBytes() int {
	if h.hasWorkflows {
		return jobinfo.MaxResultBytes
	}
	return jobinfo.LargeValueBytes
}

func (h *history) lockStoring() (unlock func()) {
	h.storing <- struct{}{}
	return func() { <-h.storing }
}

// placeOf returns where an outcome belongs among those that were stored before it. An error is stored later than the
// handler got it, and so names the outcome that it follows.
func placeOf(e *entry, earlier []*entry) int {
	if e.Kind != stepinfo.KindError {
		return len(earlier)
	}

	after := slices.IndexFunc(earlier, func(other *entry) bool { return other.Name == e.failure.After })
	if after < 0 && e.failure.After != "" {
		return len(earlier)
	}

	place := after + 1
	for place < len(earlier) && earlier[place].Kind == stepinfo.KindError {
		place++
	}
	return place
}

// keyOfTry returns what the nth use of a name in one run is stored under. All uses but the last have failed.
func keyOfTry(name string, n int) string {
	if n == 1 {
		return name
	}
	return withSuffix(name, "#"+strconv.Itoa(n))
}

// withSuffix stays within the limit of a name. Jobs outlive releases, so its results must not change.
func withSuffix(name, suffix string) string {
	if len(name)+len(suffix) <= stepinfo.MaxNameBytes {
		return name + suffix
	}

	suffix = "#" + digest([]byte(name))[:nameDigestLength] + suffix
	return cutText(name, stepinfo.MaxNameBytes-len(suffix)) + suffix
}

// cutText returns valid UTF-8 of at most this many bytes.
func cutText(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
