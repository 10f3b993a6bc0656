package queuecopy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestCopyTakesOverridesAndHolds(t *testing.T) {
	t.Parallel()
	source, target := openEngine(t), openEngine(t)
	for app, test := range map[string]func(pair, string){
		"set":      overridesAndHoldsMove,
		"many":     everyPageOfOverridesMoves,
		"leftover": overridesWithoutATaskAreNamed,
		"older":    aTargetWithoutOverridesIsRefused,
	} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			p := pair{t, source, target, app + ".normal"}
			_, err := source.Client().DeclareApp(t.Context(), app)
			require.NoError(t, err)
			p.limitTask(app, client.TaskLimit{Name: "api", Concurrency: 5, Rate: 60, Per: 60, By: "customer"})
			test(p, app)
		})
	}
}

func (p pair) limitTask(app string, limits ...client.TaskLimit) {
	tasks := []client.RegisteredTask{{Name: "t", Limits: limits}}
	worker := client.TaskRegistration{App: app, Worker: "w", Tasks: tasks}
	_, err := p.source.Client().RegisterTasks(p.Context(), worker)
	require.NoError(p, err)
}

// override takes a value as JSON, or "" for all values.
func (p pair) override(app, value string, numbers client.LimitOverride) {
	limit := client.LimitRef{App: app, Name: "api", Value: json.RawMessage(value)}
	require.NoError(p, p.source.Client().SetLimit(p.Context(), limit, numbers))
}

func (p pair) limitsAtTarget(query client.LimitQuery) client.LimitList {
	list, err := p.target.Client().Admin().Limits(p.Context(), query)
	require.NoError(p, err)
	return list
}

func overridesAndHoldsMove(p pair, app string) {
	p.override(app, "", client.LimitOverride{Concurrency: 3})
	p.override(app, `{"id":7}`, client.LimitOverride{Concurrency: 1})
	p.override(app, "null", client.LimitOverride{Rate: 8})
	held := client.LimitRef{App: app, Name: "api", Value: json.RawMessage(`"acme"`)}
	until, err := p.source.Client().HoldLimit(p.Context(), held, time.Hour)
	require.NoError(p, err)

	for _, customer := range []string{`"acme"`, `{"id":7}`, `{"id":7}`} {
		job := client.Item{Queue: p.queue, Headers: map[string]string{"waggle-task": "t"}}
		job.Payload = []byte(`{"customer":` + customer + `}`)
		_, err = p.source.Client().Push(p.Context(), []client.Item{job})
		require.NoError(p, err)
	}
	p.complete(p.newCopy())
	p.override(app, "null", client.LimitOverride{Rate: 9})
	p.complete(p.newCopy())

	valueOf := func(text string) client.LimitUse {
		return p.limitsAtTarget(client.LimitQuery{App: app, Value: &text}).Values[0]
	}
	whole := p.limitsAtTarget(client.LimitQuery{App: app}).Limits[0]
	require.Equal(p, client.LimitOverride{Concurrency: 3}, whole.Override)
	require.Equal(p, client.LimitOverride{Rate: 9}, valueOf("null").Override)
	require.WithinDuration(p, until, valueOf("acme").HeldUntil, time.Minute)
	p.settleTask(p.target, client.Completed) // it requires that only one job is ready

	tasks, err := p.target.Client().Admin().Tasks(p.Context(), client.TaskQuery{App: app})
	require.NoError(p, err)
	require.Zero(p, tasks.Tasks[0].Workers)
}

func everyPageOfOverridesMoves(p pair, app string) {
	const values = 1001
	for value := range values {
		p.override(app, fmt.Sprint(value), client.LimitOverride{Rate: 8})
	}
	p.complete(p.newCopy())

	first := p.limitsAtTarget(client.LimitQuery{App: app, Limit: values - 1})
	require.True(p, first.Truncated)
	require.Len(p, p.limitsAtTarget(client.LimitQuery{App: app, After: first.NextAfter}).Values, 1)
}

func overridesWithoutATaskAreNamed(p pair, app string) {
	p.override(app, `"acme"`, client.LimitOverride{Rate: 8})
	for _, limit := range []client.TaskLimit{{Name: "api", Rate: 1}, {Name: "other", Rate: 1, By: "customer"}} {
		p.limitTask(app, limit)

		var warnings []string
		q := p.newCopy()
		q.Warn = func(text string) { warnings = append(warnings, text) }
		p.complete(q)
		require.Len(p, warnings, 1)
		require.Contains(p, warnings[0], "overrides of the limits api apply to no task")
	}
}

func aTargetWithoutOverridesIsRefused(p pair, app string) {
	toOlder := func(w http.ResponseWriter, r *http.Request) bool {
		isNew := strings.HasPrefix(r.URL.Path, "/api/v1/tasks/limits")
		if isNew {
			http.Error(w, `{"error":"Not Found","code":"no_such_route"}`, http.StatusNotFound)
		}
		return isNew
	}
	p.complete(p.copyThrough(toOlder))

	p.override(app, "", client.LimitOverride{Rate: 8})
	q := p.copyThrough(toOlder)
	require.NoError(p, q.Pass(p.Context()))
	_, err := q.Finish(p.Context())
	require.ErrorContains(p, err, "overrides or holds of limits that the target cannot store")
}
