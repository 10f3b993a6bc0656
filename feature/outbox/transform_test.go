package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

// transformFixture stands in for the engine, which has tests of its own. An expression turns a payload into
// ["EXPRESSION",PAYLOAD], fails for "bad", and has a result of 5 MiB for "large".
type transformFixture struct {
	*fixture
	evaluations int
	unavailable bool
}

func newTransformFixture(t *testing.T, routes string) *transformFixture {
	f := &transformFixture{fixture: newFixture(t, ownTable)}
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	require.NoError(t, os.WriteFile(path, []byte("outboxes: {app: {routes: ["+routes+"]}}"), 0o600))
	file, errs := connector.Load(path, os.Getenv, connector.WithCompiler(f.compile))
	require.Empty(t, errs)

	f.relay.Config.Routes = file.Outboxes["app"].Routes
	f.newTerm()
	return f
}

func (f *transformFixture) compile(expression string, _ connector.Limits) (connector.Program, error) {
	return func(_ context.Context, input, _ []byte) ([]byte, error) {
		f.evaluations++
		switch {
		case f.unavailable:
			return nil, connector.ErrEngineUnavailable
		case string(input) == `"bad"`:
			return nil, errors.New("refused")
		case string(input) == `"large"`:
			return []byte(`"` + strings.Repeat("x", 5<<20) + `"`), nil
		}
		return fmt.Appendf(nil, "[%q,%s]", expression, input), nil
	}, nil
}

func (f *transformFixture) queue(name string) []string {
	return f.plane.Consume(f, f.relay.Config.Tenant, name)
}

func TestEachQueueGetsTheTransformOfItsFirstRouteOnce(t *testing.T) {
	t.Parallel()
	f := newTransformFixture(t, `
  {topicPattern: q, queues: [q], transform: a},
  {topicPattern: "*", queues: [q, other], transform: b},
  {topicPattern: "**", queues: [q], transform: unused},
  {topicPattern: "*", queues: [plain]}`)
	f.term.SetTransformBudget(time.Hour)

	f.insert("1")
	require.Equal(t, []string{`["a",1]`}, f.poll())
	require.Equal(t, []string{`["b",1]`}, f.queue("other"))
	require.Equal(t, []string{"1"}, f.queue("plain"))
	require.Equal(t, 2, f.evaluations)

	f.exec(`update $table set state = 'processing', lease_expires_at = now()`) // as after a crash before the mark
	f.term.Elapse()
	require.Empty(t, f.poll())
	require.Empty(t, f.queue("other"))
	require.Equal(t, "sent", f.states())
}

func TestAFailedTransformFailsOnlyItsRow(t *testing.T) {
	t.Parallel()
	for choice, want := range map[string]struct{ queue, plain, states string }{
		"fail": {`["a",1] ["a",2]`, "1 2", "sent dead sent"},
		"dead": {`["a",1] ["a",2]`, "1 2", "sent dead sent"},
		"skip": {`["a",1] "bad" ["a",2]`, `1 "bad" 2`, "sent sent sent"},
	} {
		t.Run(choice, func(t *testing.T) {
			t.Parallel()
			f := newTransformFixture(t, `{topicPattern: q, queues: [plain]}, `+
				`{topicPattern: q, queues: [q], transform: {expression: a, onError: `+choice+`}}`)
			f.term.SetTransformBudget(time.Hour)

			f.insert("1", `"bad"`, "2")
			require.Equal(t, want.queue, strings.Join(f.poll(), " "))
			require.Equal(t, want.plain, strings.Join(f.queue("plain"), " "))
			require.Equal(t, want.states, f.states())
		})
	}
}

func TestSlowTransformsContinueInTheNextPoll(t *testing.T) {
	t.Parallel()
	f := newTransformFixture(t,
		`{topicPattern: q, queues: [q], transform: a}, {topicPattern: q, queues: [other], transform: b}`)
	f.term.SetTransformBudget(time.Nanosecond)

	f.insert("1", "2")
	for i, want := range []string{"", `["a",1]`, "", `["a",2]`} {
		require.Equal(t, want, strings.Join(f.poll(), " "))
		require.Equal(t, i+1, f.evaluations)
	}
	require.Equal(t, []string{`["b",1]`, `["b",2]`}, f.queue("other"))
}

func TestARowThatChangesIsTransformedAgain(t *testing.T) {
	t.Parallel()
	f := newTransformFixture(t,
		`{topicPattern: q, queues: [q], transform: a}, {topicPattern: q, queues: [other], transform: b}`)
	f.term.SetTransformBudget(time.Nanosecond)

	f.insert("1")
	require.Empty(t, f.poll())
	f.exec(`update $table set payload = '2'`)
	require.Empty(t, f.poll())
	require.Equal(t, []string{`["a",2]`}, f.poll())
}

func TestLargeResultsEndABatch(t *testing.T) {
	t.Parallel()
	f := newTransformFixture(t, `{topicPattern: q, queues: [other], transform: a}`)
	f.term.SetTransformBudget(time.Hour)

	f.insert(`"large"`, `"large"`, "1")
	_, err := f.step(t.Context())
	require.NoError(t, err)
	require.Equal(t, "sent sent pending", f.states())
}

func TestRowsWaitForAnUnavailableEngine(t *testing.T) {
	t.Parallel()
	f := newTransformFixture(t, `{topicPattern: q, queues: [q], transform: a}`)

	f.insert("1")
	f.unavailable = true
	_, err := f.step(t.Context())
	require.ErrorIs(t, err, connector.ErrEngineUnavailable)
	require.Equal(t, "pending", f.states())

	f.unavailable = false
	require.Equal(t, []string{`["a",1]`}, f.poll())
}
