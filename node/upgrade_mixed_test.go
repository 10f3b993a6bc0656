package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	plans "waggle/feature/upgrade"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// mixedLoad grows a cluster from three brokers to six while three releases serve every protocol and tasks. It then goes
// back to the oldest release, and ends the upgrade as the plan says.
func mixedLoad(t *testing.T, oldest, previous string) {
	database := pgtest.New(t, pgtest.Empty())
	c := make(testkit.Cluster, 6)
	for i := range c {
		c[i] = testkit.NewMember(t, fmt.Sprintf("broker-%d", i+1), database.URL)
		c[i].EnableKafka(t)
		c[i].EnableSQS(t)
		c[i].Build = oldest
		c[i].Restart(t)
	}

	// The loads create their queues through any address, so three of the brokers leave only after that.
	load := startProtocolLoad(t, c)
	for _, m := range c[3:] {
		m.Signal(syscall.SIGTERM)
		require.Zero(t, m.ExitCode(t, testkit.Timeout))
		m.Process = nil
	}
	load.awaitProgress(t)
	orders := ledger.StartStrict(t, "orders", c.URLs(), 6, 3)
	tasks := startTaskLoad(t, c.URLs())
	change := func(m *testkit.Member, program string) {
		if m.Process == nil {
			m.Build = program
			m.Restart(t)
		} else {
			replace(t, m, program)
		}
		orders.AwaitProgress(t)
		load.awaitProgress(t)
		tasks.awaitProgress(t)
	}

	own := testkit.Program(t)
	for i, program := range []string{previous, own, own, previous, oldest} {
		change(c[i+1], program)
	}
	c.AwaitMesh(t)
	require.Contains(t, planOf(t, database.URL).State, "2 on 0.6.0, 2 on 0.7.0, 2 on ")

	for _, program := range []string{oldest, own} {
		for _, m := range c {
			if m.Build != program {
				change(m, program)
			}
		}
	}
	require.Zero(t, migrate(t, own, database.URL, "finalize").code)
	tasks.awaitProgress(t)
	require.Empty(t, planOf(t, database.URL).Steps)

	tasks.audit(t)
	orders.Finish(t, true)
	load.audit(t, database.URL)
}

func planOf(t *testing.T, database string) (plan plans.Plan) {
	got := migrate(t, testkit.Program(t), database, "plan", "--json")
	require.Zero(t, got.code, "%+v", got)
	require.NoError(t, json.Unmarshal([]byte(got.stdout), &plan))
	return plan
}

// taskLoad submits numbered jobs, and runs a worker.
type taskLoad struct {
	stopSending func()

	mu       sync.Mutex // guards what follows
	accepted []int
	ran      map[int]bool
}

type numbered struct{ Number int }

func startTaskLoad(t *testing.T, urls []string) *taskLoad {
	l := &taskLoad{ran: map[int]bool{}}
	c := testkit.NewClientOf(t, client.Config{URLs: urls, DownFor: 200 * time.Millisecond})
	newApp := func() (*task.App, *task.Task[numbered, bool]) {
		app := task.NewApp("shop", task.Config{Client: c, Logger: slog.New(slog.DiscardHandler)})
		return app, task.Define(app, "count", l.handle)
	}

	var worker, sender sync.WaitGroup
	t.Cleanup(worker.Wait)
	worker.Go(func() {
		for t.Context().Err() == nil {
			app, _ := newApp()
			_ = app.Run(t.Context()) // the audit finds what a worker has not done
			testkit.BackOff(t.Context())
		}
	})

	sending, cancel := context.WithCancel(t.Context())
	l.stopSending = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(l.stopSending)
	sender.Go(func() {
		for number := 0; sending.Err() == nil; number++ {
			_, count := newApp()
			_, err := count.Submit(t.Context(), numbered{number})
			l.note(t, number, err)
			testkit.Pace(50 * time.Millisecond)
		}
	})
	return l
}

func (l *taskLoad) handle(_ context.Context, job numbered) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ran[job.Number] = true
	return true, nil
}

func (l *taskLoad) note(t *testing.T, number int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.accepted = append(l.accepted, number)
	case t.Context().Err() == nil:
		t.Errorf("submit %d: %v", number, err)
	}
}

func (l *taskLoad) acceptedCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.accepted)
}

func (l *taskLoad) ranCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ran)
}

func (l *taskLoad) awaitProgress(t *testing.T) {
	target := l.ranCount() + 10
	testkit.Eventually(t, "tasks run", func() bool { return l.ranCount() >= target })
}

func (l *taskLoad) audit(t *testing.T) {
	l.stopSending()
	testkit.Eventually(t, "every accepted task has run", func() bool { return l.ranCount() >= l.acceptedCount() })
}
