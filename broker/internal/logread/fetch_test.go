package logread

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/logread/store"
	"waggle/broker/internal/logwatch"
	"waggle/internal/lib/budget"
	"waggle/pg"
)

func TestAnIdleFetchAnswersOnlyFromAnObservationAfterItsArrival(t *testing.T) {
	t.Parallel()
	f := &fetch{arrived: time.Now(), logs: make([]Log, 1)}
	f.request.Entries = []Entry{{QueueID: 1, Offset: 5}}
	observed := func(age time.Duration) []logwatch.Observation {
		state := pg.LogState{Queue: 1, High: 5}
		return []logwatch.Observation{{LogState: state, ReadAt: f.arrived.Add(-age), Current: true}}
	}

	require.True(t, f.idle(observed(time.Second), false), "waiting needs no statement")
	require.False(t, f.idle(observed(time.Second), true))
	require.True(t, f.idle(observed(-time.Second), true))
}

// idle is the source and sink of requests that never get a record.
type idle struct {
	Source
	Sink
}

func (idle) Interested(uuid.UUID, string)                               {}
func (idle) Wait(wanted time.Duration) (time.Duration, <-chan struct{}) { return wanted, nil }
func (idle) Reset()                                                     {}
func (idle) Size() (int, int)                                           { return 0, 0 }

// The reader has no database, and no memory left for records, so a fetch that reads for itself fails.
func TestIdleFetchesShareAPollThatIsLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := New(Config{Source: idle{}, Memory: budget.New(1), PollInterval: 100 * time.Millisecond})
		all := r.config.Memory.NewHold()
		require.True(t, all.TryResize(1))

		state := pg.LogState{Queue: 1, High: 5}
		var polls atomic.Int64
		go r.Run(t.Context(), time.Hour, func(context.Context, []pg.LogName) ([]pg.LogState, error) {
			polls.Add(1)
			time.Sleep(100 * time.Millisecond)
			return []pg.LogState{state}, nil
		})
		r.Subscribe([]pg.LogName{{Queue: "q"}}).Record([]store.LogPage{{LogState: state}}, time.Now())

		var fetches sync.WaitGroup
		for range 50 {
			time.Sleep(5 * time.Millisecond)
			request := Request{MinBytes: 1, Memory: 1, MaxWait: 500 * time.Millisecond, Frequent: true}
			request.Entries = []Entry{{Queue: "q", QueueID: 1, Offset: 5}}
			fetches.Go(func() {
				logs, _, err := r.Fetch(t.Context(), request, idle{})
				if assert.NoError(t, err) {
					assert.EqualValues(t, 5, logs[0].High)
				}
			})
		}
		fetches.Wait()
		time.Sleep(time.Second)
		require.EqualValues(t, 1, polls.Load())
	})
}

func TestALaterStatementLeavesNoGap(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]pg.LogState{
		"retention":       {Partition: 1, Start: 7, High: 9},
		"a new partition": {Partition: 2, High: 9},
	} {
		f := &fetch{logs: []Log{{LogState: pg.LogState{Partition: 1, High: 9}, Next: 5}}}
		f.takePage(0, 0, &store.LogPage{LogState: later}, nil, nil)
		require.EqualValues(t, 5, f.logs[0].Next, name)
		require.True(t, f.isServed(0), name)
	}
}
