package timeline

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/stepinfo"
)

func TestAJobAwaitsThePendingWaitsThatItHasNotAbandoned(t *testing.T) {
	t.Parallel()
	until := time.Unix(1000, 0)
	pending := func(kind stepinfo.Kind, name string, after time.Duration) stepinfo.Step {
		return stepinfo.Step{Name: name, Kind: kind, State: stepinfo.Waiting, DueAt: until.Add(after)}
	}
	steps := []stepinfo.Step{
		pending(stepinfo.KindSleep, "lost a race", -time.Microsecond),
		pending(stepinfo.KindSignal, "paid\u202e", 0),
		{Name: "concurrent", Kind: stepinfo.KindSleep, State: stepinfo.Completed, DueAt: until},
		pending(stepinfo.KindSignal, "again", time.Hour),
		pending(stepinfo.KindReceive, "event", time.Hour),
		pending(stepinfo.KindRetry, "charge#retry", time.Hour),
		pending(stepinfo.KindUndo, "charge", time.Hour),
	}
	steps[3].Signal, steps[4].Topics = "paid", []string{"comment", "verdict"}

	var shown []string
	for _, wait := range Awaited(steps, until) {
		shown = append(shown, Kind(wait)+"; "+Subject(wait))
	}
	require.Equal(t, []string{
		`signal; the signal "paid\u202e"`,
		`signal paid; the signal "paid"`,
		`receive comment, verdict; a message on "comment" or "verdict"`,
		`retry; the next try of the step "charge"`,
	}, shown)

	require.Equal(t, stepinfo.Waiting, State(&steps[1], false))
	require.Equal(t, Abandoned, State(&steps[1], true))
	require.Equal(t, stepinfo.Completed, State(&steps[2], true))
}

func TestEachKindShowsItsValue(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kind        stepinfo.Kind
		value, want string
	}{
		{stepinfo.KindReceive, `{"topic":"verdict","value":{"ok":true}}`, `verdict: {"ok":true}`},
		{stepinfo.KindReceive, `{"topic":"ping","value":null}`, "ping: null"},
		{stepinfo.KindReceive, "null", ""},
		{stepinfo.KindRetry, `{"type":"Timeout","message":"slow","attempt":1,"count":2}`, "failure 2: Timeout: slow"},
		{stepinfo.KindPatch, "false", "false"},
		{stepinfo.KindUndo, `{"type":"Refused","message":"no"}`, "Refused: no"},
		{stepinfo.KindUndo, `{"type":"","message":"lease expired"}`, "lease expired"},
		{stepinfo.KindUndo, "null", ""},
	} {
		require.Equal(t, test.want, Value(&stepinfo.Step{Kind: test.kind, Value: []byte(test.value)}))
	}
}

func TestUndosAreCountedByState(t *testing.T) {
	t.Parallel()
	steps := []stepinfo.Step{
		{Name: "caught", Kind: stepinfo.KindError, State: stepinfo.Failed},
		{Name: "nap", Kind: stepinfo.KindSleep, State: stepinfo.Waiting},
		{Name: "ship", Kind: stepinfo.KindUndo, State: stepinfo.Failed},
		{Name: "charge", Kind: stepinfo.KindUndo, State: stepinfo.Waiting},
	}
	require.Equal(t, `1 of 2 undos left ("charge")`, Undoing(steps))
	require.Equal(t, []*stepinfo.Step{&steps[2]}, FailedUndos(steps))
	require.Equal(t, `4 of 4 undos left ("charge", "charge", "charge" and others)`,
		Undoing(slices.Repeat(steps[3:], 4)))
}

func TestAChildShowsWhatItsParentReceives(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[string]string{
		`null`: "completed ",
		`{"state":"completed","single":true,"jobs":[{"result":{"a":1}}]}`:      `completed {"a":1}`,
		`{"state":"completed","single":true,"jobs":[{"result":null}]}`:         "completed ",
		`{"state":"completed","jobs":[{"result":1},{"result":null}]}`:          "completed [1,null]",
		`{"state":"completed","tooLarge":true}`:                                "completed (too large)",
		`{"state":"failed","jobs":[{"task":"ship","error":"no van\n  at x"}]}`: "failed ship: no van",
		`{"state":"failed","jobs":[{"task":"ship","state":"dropped"}]}`:        "failed ship: dropped",
		`{"state":"cancelled"}`: "cancelled ",
	} {
		step := &stepinfo.Step{Kind: stepinfo.KindRun, State: stepinfo.Completed, Value: []byte(outcome)}
		assert.Equal(t, want, string(State(step, false))+" "+Value(step), outcome)
	}

	continued := `{"state":"completed","jobs":[{"state":"completed"},{"task":"ship","state":"dropped"}]}`
	child := &stepinfo.Step{Kind: stepinfo.KindRun, State: stepinfo.Completed, Value: []byte(continued)}
	assert.Equal(t, "failed ship: dropped", string(State(child, false))+" "+Value(child))

	omitted := &stepinfo.Step{Kind: stepinfo.KindRun, State: stepinfo.Completed, ValueOmitted: true}
	assert.EqualValues(t, "ended", State(omitted, false))

	lookalike := &stepinfo.Step{Kind: stepinfo.KindStep, State: stepinfo.Completed, Value: []byte(`{"state":"failed"}`)}
	assert.Equal(t, stepinfo.Completed, State(lookalike, false))
	assert.JSONEq(t, `{"state":"failed"}`, Value(lookalike))
	assert.Equal(t, "(too large or unreadable)", Value(&stepinfo.Step{ValueOmitted: true}))
}

func TestDurationsAreRounded(t *testing.T) {
	t.Parallel()
	began := time.Now()
	for elapsed, want := range map[time.Duration]string{
		-time.Hour: "<1ms", 1500400 * time.Microsecond: "1.5s", 14*24*time.Hour + time.Millisecond: "14d",
	} {
		assert.Equal(t, want, Duration(&stepinfo.Step{StartedAt: began, EndedAt: began.Add(elapsed)}))
	}
	assert.Empty(t, Duration(&stepinfo.Step{StartedAt: began}))
}
