package memorybroker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

const day = 24 * time.Hour

// fixture is a broker whose handlers use the routes without package task.
type fixture struct {
	*Broker
	t        *testing.T
	handlers map[string]func(delivery)
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Broker: New(t.Context), t: t, handlers: map[string]func(delivery){}}
	f.Serve(f)
	return f
}

func (f *fixture) Handler(_, task string) (worker.Handler, jobrules.Rules, bool) {
	handler := worker.Handle(func(_ context.Context, m worker.Message[json.RawMessage]) error {
		f.handlers[task](delivery{fixture: f, message: m.Message})
		return nil
	})
	return handler, jobrules.Rules{Timeout: time.Hour, Describe: error.Error}, f.handlers[task] != nil
}

func (*fixture) Limits(string) map[string]taskinfo.Limits { return nil }

func (*fixture) Detach() {}

// start adds a job of the app shop. The options may change its message.
func (f *fixture) start(task string, handler func(delivery), options ...func(*client.Item)) *job {
	f.handlers[task] = handler
	headers := map[string]string{taskinfo.TaskHeader: task}
	item := client.Item{Queue: "shop.normal", Payload: []byte("{}"), Headers: headers}
	for _, option := range options {
		option(&item)
	}
	return f.push(item)
}

func (f *fixture) advance(by time.Duration) { require.NoError(f.t, f.Advance(f.t.Context(), by)) }

func (f *fixture) signal(app, name, value string) bool {
	stored, err := f.client.Signal(f.t.Context(), app, name, []byte(value))
	require.NoError(f.t, err)
	return stored
}

type delivery struct {
	*fixture
	message client.Message
}

func (d delivery) ref(name string) client.StepRef {
	return client.StepRef{LeaseID: d.message.LeaseID, IdempotencyKey: d.message.ID, Name: name}
}

func (d delivery) store(name, value string) (client.JobStep, error) {
	request := client.StepRequest{StepRef: d.ref(name), Kind: stepinfo.KindStep, Value: []byte(value)}
	return d.client.StoreStep(d.t.Context(), "", request)
}

// wait begins or continues a wait, and suspends the job unless that has ended.
func (d delivery) wait(kind stepinfo.Kind, name string, timeout time.Duration) client.JobStep {
	request := client.StepRequest{StepRef: d.ref(name), Kind: kind, TimeoutMs: new(timeout.Milliseconds())}
	stored, err := d.client.StoreStep(d.t.Context(), "", request)
	require.NoError(d.t, err)

	if stored.State == stepinfo.Waiting {
		_, err = d.client.SuspendJob(d.t.Context(), "", d.ref(name))
		require.NoError(d.t, err)
	}
	return stored
}

func sleeping(duration time.Duration) func(delivery) {
	return func(d delivery) { d.wait(stepinfo.KindSleep, "nap", duration) }
}

func awaitingPayment(timeout time.Duration) func(delivery) {
	return func(d delivery) { d.wait(stepinfo.KindSignal, "paid", timeout) }
}

func withKey(item *client.Item) { item.Key = "k" }

func TestANameKeepsItsFirstValueAndKind(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j := f.start("a", func(d delivery) {
		for _, value := range []string{`"<1>"`, "2"} {
			stored, err := d.store("charge", value)
			require.NoError(t, err)
			require.Equal(t, `"<1>"`, string(stored.Value))
		}

		_, err := f.client.StoreStep(t.Context(), "", client.StepRequest{StepRef: d.ref("charge"), Kind: "sleep"})
		require.ErrorContains(t, err, "step_kind_mismatch")
	})
	f.advance(0)
	require.Len(t, j.steps, 1)
}

func TestOnlyTheCurrentLeaseStoresSteps(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var earlier []delivery
	refuseEarlier := func() {
		for _, d := range earlier {
			_, err := d.store("late", "1")
			require.ErrorIs(t, err, client.ErrLeaseLost)
		}
	}
	j := f.start("a", func(d delivery) {
		refuseEarlier()
		sleeping(day)(d)
		earlier = append(earlier, d)
	})

	f.advance(day)
	require.Len(t, earlier, 2)
	refuseEarlier()
	require.Len(t, j.steps, 1)
}

func TestAJobHasAtMostAThousandSteps(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var last error
	j := f.start("a", func(d delivery) {
		for i := range stepinfo.MaxSteps + 1 {
			_, last = d.store(fmt.Sprint(i), "1")
		}
	})

	f.advance(0)
	require.ErrorContains(t, last, "step_limit")
	require.Len(t, j.steps, stepinfo.MaxSteps)
}

func TestAStatusLeavesOutLargeValues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j := f.start("a", func(d delivery) {
		_, err := d.store("large", `"`+strings.Repeat("x", maxShownValue)+`"`)
		require.NoError(t, err)
	})
	f.advance(0)

	status, err := f.client.DescribeJob(t.Context(), client.JobRef{Queue: "shop.normal", ID: j.id})
	require.NoError(t, err)
	require.True(t, status.Steps[0].ValueOmitted)
	require.Greater(t, len(f.Jobs()[0].Steps[0].Value), maxShownValue)
}
