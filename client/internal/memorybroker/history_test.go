package memorybroker

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/task"
	"waggle/internal/domain/stepinfo"
)

var handlerCount = flag.Int("handlers", 60, "number of handlers that the property test generates")

// length is the number of statements in a handler.
const length = 5

var (
	errFlaky    = errors.New("flaky")
	errRefunded = errors.New("refunded")
)

// The handlers of package task act whenever a step or a child begins, and when their job completes. What a handler
// has seen at each act must be the beginning of one history, however its runs are interrupted.
func TestAHandlerActsOnOneHistoryWhereverItIsInterrupted(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*handlerCount) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			for _, kind := range []string{crashBefore, crashAfter, suspension, failedAttempt} {
				for at, isReached := 1, true; isReached; at++ {
					synctest.Test(t, func(t *testing.T) { isReached = simulate(t, seed, kind, at) })
				}
			}
		})
	}
}

// A crash is counted in requests that write. The others are counted in statements of the handler.
const (
	crashBefore   = "a crash before write"
	crashAfter    = "a crash after write"
	suspension    = "a suspension at statement"
	failedAttempt = "a failed attempt at statement"
)

// simulation is one job of a generated handler, with one interruption.
type simulation struct {
	t      *testing.T
	seed   uint64
	kind   string
	at     int
	broker http.RoundTripper
	child  *task.Task[view, int]

	mu sync.Mutex // guards what follows
	// history is the longest view that the handler has acted on.
	history []string
	calls   map[string]int
	// undone has the steps whose undo has run, in that order. A crash can repeat one.
	undone            []string
	writes            int
	isReached, isDown bool
}

// view is the outcomes that a run has seen, in order.
type view struct{ Seen []string }

// simulate reports whether the job has reached the interruption.
func simulate(t *testing.T, seed uint64, kind string, at int) bool {
	b := New(t.Context)
	s := &simulation{t: t, seed: seed, kind: kind, at: at, broker: newTransport(b), calls: map[string]int{}}
	app := task.NewApp("shop", task.Config{})
	parent := task.Define(app, "parent", s.handle, task.Retries(1000))
	s.child = task.Define(app, "child", func(ctx context.Context, v view) (int, error) {
		return s.work(fmt.Sprint("child after ", len(v.Seen)), v)(ctx)
	}, task.Retries(0))

	c, err := client.New(client.Config{URLs: []string{"http://tasks.invalid"}, HTTP: &http.Client{Transport: s}})
	require.NoError(t, err)
	attached, err := taskhook.Attach(app, c)
	require.NoError(t, err)
	b.Serve(attached)

	j := b.push(client.Item{
		Queue: "shop.normal", Payload: []byte("{}"), Headers: map[string]string{"waggle-task": parent.Name()},
	})
	for i := range length {
		j.mailbox = append(j.mailbox, message{topic: "n", value: fmt.Appendf(nil, `{"topic":"n","value":%d}`, i)})
	}
	require.NoError(t, b.Drain(t.Context()))

	if strings.Contains(j.lastError(), errRefunded.Error()) {
		s.requireUndone(j)
	} else {
		require.Empty(t, s.undone)
		require.Equal(t, client.JobCompleted, j.ending, "%s %d: %s", kind, at, j.lastError())
		var result view
		require.NoError(t, json.Unmarshal(j.result, &result))
		s.act(result)
	}
	require.True(t, j.hasEnded())
	require.Less(t, len(j.attempts), 100)
	return s.isReached
}

// requireUndone checks that the undo of each finished step has run, latest first.
func (s *simulation) requireUndone(j *job) {
	var expected []string
	for _, undo := range j.undoSteps() {
		require.Equal(s.t, stepinfo.Completed, undo.State, "%s %d: %s", s.kind, s.at, j.lastError())
		expected = append(expected, undo.Name)
	}
	require.Equal(s.t, expected, slices.Compact(s.undone), "%s %d", s.kind, s.at)
}

func (s *simulation) undo(name string) task.StepOption[int] {
	return task.Undo(func(context.Context, int) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.undone = append(s.undone, name)
		return nil
	})
}

// RoundTrip refuses all requests of a run from its crash on.
func (s *simulation) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	wasDown := s.isDown
	onlyReads := strings.HasSuffix(r.URL.Path, "/declare") || strings.HasSuffix(r.URL.Path, "/waits")
	if r.Method == http.MethodPost && !onlyReads {
		s.writes++
		if s.writes == s.at && (s.kind == crashBefore || s.kind == crashAfter) {
			s.isReached, s.isDown = true, true
		}
	}
	isDown := s.isDown
	s.mu.Unlock()

	if !isDown {
		return s.broker.RoundTrip(r)
	}
	if !wasDown && s.kind == crashAfter {
		response, err := s.broker.RoundTrip(r)
		if err == nil {
			_ = response.Body.Close()
		}
	}
	body := io.NopCloser(strings.NewReader(`{"error":"crashed","code":"lease_lost"}`))
	return &http.Response{StatusCode: http.StatusConflict, Body: body}, nil
}

// act checks the view on which the handler does something.
func (s *simulation) act(v view) {
	s.mu.Lock()
	defer s.mu.Unlock()

	common := min(len(v.Seen), len(s.history))
	if !slices.Equal(v.Seen[:common], s.history[:common]) {
		s.t.Errorf("%s %d: the handler has acted on both\n%q and\n%q", s.kind, s.at, s.history, v.Seen)
	}
	if len(v.Seen) > common {
		s.history = slices.Clone(v.Seen)
	}
}

// work returns the function of a step. Each call has another duration and outcome.
func (s *simulation) work(name string, v view) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		s.act(v)
		s.mu.Lock()
		s.calls[name]++
		call := s.calls[name]
		s.mu.Unlock()

		hash := fnv.New64a()
		_, _ = fmt.Fprint(hash, name, " ", call)
		random := rand.New(rand.NewPCG(s.seed, hash.Sum64()))

		done := ctx.Done()
		if random.IntN(3) == 0 {
			done = nil
		}
		select {
		case <-time.After(time.Duration(random.IntN(4)*random.IntN(40)) * time.Millisecond):
		case <-done:
			return 0, ctx.Err()
		}

		if random.IntN(3) == 0 {
			return 0, fmt.Errorf("call %d: %w", call, errFlaky)
		}
		return call, nil
	}
}

// handlerRun is one run of the handler. Only its own goroutine changes the view.
type handlerRun struct {
	*simulation
	view
	goroutines sync.WaitGroup
	// received counts the messages that the handler has acted on.
	received int
}

var statements = []func(r *handlerRun, ctx context.Context, name string) error{
	(*handlerRun).uncaught, (*handlerRun).fallback, (*handlerRun).retry, (*handlerRun).refund,
	(*handlerRun).asCompleted, (*handlerRun).firstWins, (*handlerRun).timeout, (*handlerRun).gather,
	(*handlerRun).sleep, (*handlerRun).signal, (*handlerRun).runChild,
	(*handlerRun).repeated, (*handlerRun).race, (*handlerRun).children, (*handlerRun).receive, (*handlerRun).patched,
}

func (s *simulation) handle(ctx context.Context, _ task.None) (view, error) {
	s.mu.Lock()
	s.isDown = false
	s.mu.Unlock()

	r := &handlerRun{simulation: s}
	defer r.goroutines.Wait()

	random := rand.New(rand.NewPCG(s.seed, 0))
	for i := 1; i <= length; i++ {
		if err := statements[random.IntN(len(statements))](r, ctx, fmt.Sprint(i)); err != nil {
			return view{}, err
		}
		if err := r.interrupt(ctx, i); err != nil {
			return view{}, err
		}
	}
	return r.view, nil
}

func (r *handlerRun) interrupt(ctx context.Context, statement int) error {
	if statement != r.at || r.kind != suspension && r.kind != failedAttempt {
		return nil
	}

	isFirst := !r.isReached
	r.isReached = true
	if r.kind == suspension {
		return task.Sleep(ctx, "interruption", time.Hour)
	}
	if isFirst {
		return errors.New("a failed attempt")
	}
	return nil
}

type outcome struct {
	name  string
	value int
	err   error
}

// see catches every error, also those that it should return.
func (r *handlerRun) see(o outcome) {
	seen := fmt.Sprint(o.name, "=", o.value, " ", o.err, " ", errors.Is(o.err, errFlaky))
	r.Seen = append(slices.Clip(r.Seen), seen)
}

func (r *handlerRun) step(ctx context.Context, name string) error {
	value, err := task.Step(ctx, name, r.work(name, r.view))
	r.see(outcome{name, value, err})
	return err
}

// spawn starts three concurrent steps.
func (r *handlerRun) spawn(ctx context.Context, name string) <-chan outcome {
	ended := make(chan outcome, 3)
	for _, suffix := range []string{"a", "b", "c"} {
		work := r.work(name+suffix, r.view)
		r.goroutines.Go(func() {
			value, err := task.Step(ctx, name+suffix, work, r.undo(name+suffix))
			ended <- outcome{name + suffix, value, err}
		})
	}
	return ended
}

func (r *handlerRun) uncaught(ctx context.Context, name string) error { return r.step(ctx, name) }

func (r *handlerRun) fallback(ctx context.Context, name string) error {
	if r.step(ctx, name) != nil {
		return r.step(ctx, name+" instead")
	}
	return nil
}

func (r *handlerRun) retry(ctx context.Context, name string) (err error) {
	for range 3 {
		if err = r.step(ctx, name); err == nil {
			break
		}
	}
	return err
}

func (r *handlerRun) refund(ctx context.Context, name string) error {
	err := r.step(ctx, name)
	if err == nil {
		return nil
	}
	_ = r.step(ctx, name+" refund")
	return errors.Join(errRefunded, err)
}

func (r *handlerRun) asCompleted(ctx context.Context, name string) error {
	ended := r.spawn(ctx, name)
	for i := range 3 {
		r.see(<-ended)
		_ = r.step(ctx, fmt.Sprint(name, " book ", i))
	}
	return nil
}

func (r *handlerRun) firstWins(ctx context.Context, name string) error {
	race, cancel := context.WithCancel(ctx)
	ended := r.spawn(race, name)
	r.see(<-ended)
	cancel()
	_ = r.step(ctx, name+" book")

	losers := []outcome{<-ended, <-ended}
	slices.SortFunc(losers, func(a, b outcome) int { return strings.Compare(a.name, b.name) })
	r.see(losers[0])
	r.see(losers[1])
	return nil
}

func (r *handlerRun) timeout(ctx context.Context, name string) error {
	brief, cancel := context.WithTimeout(ctx, 15*time.Millisecond+time.Microsecond)
	defer cancel()
	_ = r.step(brief, name)
	_ = r.step(brief, name+" too")
	return nil
}

func (r *handlerRun) gather(ctx context.Context, name string) error {
	group, ctx := errgroup.WithContext(ctx)
	outcomes := []outcome{{name: name + "a"}, {name: name + "b"}}
	for i := range outcomes {
		o := &outcomes[i]
		work := r.work(o.name, r.view)
		group.Go(func() error {
			o.value, o.err = task.Step(ctx, o.name, work)
			return o.err
		})
	}

	err := group.Wait()
	r.see(outcomes[0])
	r.see(outcomes[1])
	return err
}

// sleep lets steps run beside the wait.
func (r *handlerRun) sleep(ctx context.Context, name string) error {
	ended := r.spawn(ctx, name)
	r.see(<-ended)
	err := task.Sleep(ctx, name, time.Minute)
	r.see(<-ended)
	r.see(<-ended)
	return err
}

func (r *handlerRun) signal(ctx context.Context, name string) error {
	value, err := task.WaitFor[int](ctx, name, time.Minute)
	r.see(outcome{name, value, err})
	return nil
}

func (r *handlerRun) runChild(ctx context.Context, name string) error {
	value, err := task.Run(ctx, name, r.child.Job(r.view))
	r.see(outcome{name, value, err})
	return nil
}

func (r *handlerRun) repeated(ctx context.Context, name string) error {
	value, err := task.Step(ctx, name, r.work(name, r.view), task.StepRetries(1), r.undo(name))
	r.see(outcome{name, value, err})
	return nil
}

// race has a receive that begins late, so that each branch can win.
func (r *handlerRun) race(ctx context.Context, name string) error {
	work, delay := r.work(name+"a", r.view), r.work(name+"b", r.view)
	var message task.Message[int]
	winner, err := task.Race(ctx,
		func(ctx context.Context) error {
			_, err := task.Step(ctx, name+"a", work, r.undo(name+"a"))
			return err
		},
		func(ctx context.Context) error { return task.Sleep(ctx, name+" sleep", 30*time.Millisecond) },
		func(ctx context.Context) (err error) {
			_, _ = task.Step(ctx, name+"b", delay)
			message, err = task.Receive[int](ctx, name+" receive", time.Hour, "n")
			return err
		},
	)

	r.see(outcome{name, winner, err})
	if winner == 2 && err == nil {
		r.requireNext(message)
	}
	return nil
}

func (r *handlerRun) receive(ctx context.Context, name string) error {
	message, err := task.Receive[int](ctx, name, time.Hour, "n")
	r.see(outcome{name, message.Value, err})
	if err == nil {
		r.requireNext(message)
	}
	return nil
}

func (r *handlerRun) requireNext(message task.Message[int]) {
	if message.Value != r.received {
		r.t.Errorf("%s %d: got message %d instead of %d", r.kind, r.at, message.Value, r.received)
	}
	r.received++
}

// children sees overlapping waits in the order in which they end.
func (r *handlerRun) children(ctx context.Context, name string) error {
	ended := make(chan outcome, 3)
	for _, suffix := range []string{"a", "b"} {
		child := r.child.Job(r.view)
		r.goroutines.Go(func() {
			value, err := task.Run(ctx, name+suffix, child)
			ended <- outcome{name + suffix, value, err}
		})
	}
	r.goroutines.Go(func() { ended <- outcome{name: name, err: task.Sleep(ctx, name, time.Minute)} })

	for i := range 3 {
		r.see(<-ended)
		_ = r.step(ctx, fmt.Sprint(name, " book ", i))
	}
	return nil
}

// patched is true in every run, because no deploy has added it.
func (r *handlerRun) patched(ctx context.Context, name string) error {
	isPatched, err := task.Patched(ctx, name)
	if err == nil && !isPatched {
		r.t.Errorf("%s %d: the job is not patched", r.kind, r.at)
	}
	return err
}
