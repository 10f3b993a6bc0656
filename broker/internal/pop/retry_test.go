package pop

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

func TestRetryPolicy(t *testing.T) {
	t.Parallel()
	timing := DefaultTiming()
	timing.Database = 10 * time.Second
	var (
		once          = contract.PopRequest{}
		long          = contract.PopRequest{Wait: true, Timeout: 30 * time.Second}
		onceDiscovery = contract.PopRequest{Discovery: true}
		longDiscovery = contract.PopRequest{Discovery: true, Wait: true, Timeout: 30 * time.Second}

		stalled     = &stalledError{failure: &objectread.Error{}}
		unavailable = contract.Unavailable(errors.New("connection reset"))
		unreachable = contract.Unavailable(&pgconn.ConnectError{})
		registering = contract.ErrRegistering
	)
	const s = time.Second

	for _, row := range []struct {
		name    string
		request contract.PopRequest
		attempt attempt
		want    action
	}{
		{"messages", long, attempt{isPaused: true}, respond},
		{"no messages", long, attempt{isEmpty: true}, respond},
		{"a long poll that a pause has ended", long, attempt{isEmpty: true, isPaused: true}, retryCounted},
		{"a pause without a wait", once, attempt{isEmpty: true, isPaused: true}, respond},
		{"any other error", long, attempt{err: errors.New("other")}, respond},

		{"only skipped records", once, attempt{err: errOnlySkipped, elapsed: s}, retryUncounted},
		{"skipping past the scan time", once, attempt{err: errOnlySkipped, elapsed: 3 * s}, respondEmpty},
		{"skipping within the wait", long, attempt{err: errOnlySkipped, elapsed: 29 * s}, retryUncounted},
		{"skipping past the wait", long, attempt{err: errOnlySkipped, elapsed: 31 * s}, respondEmpty},
		{"skipping in a drain", long, attempt{err: errOnlySkipped, elapsed: 3 * s, isDraining: true}, respondEmpty},
		{"a stall", once, attempt{err: stalled, elapsed: s}, retryUncounted},
		{"a stall past the scan time", once, attempt{err: stalled, elapsed: 3 * s}, respond},

		{"a new queue", once, attempt{err: dispatch.ErrQueueAppeared, elapsed: time.Hour}, retryUncounted},
		{"a replay", once, attempt{err: dispatch.ErrReplayDue}, retryUncounted},
		{"only poison", once, attempt{err: errOnlyPoison}, retryUncounted},
		{"a claim over the rate", once, attempt{err: errOverRate}, retryUncounted},

		{"another version than SQS named", long, attempt{err: contract.ErrQueueChanged}, respond},
		{"a deleted queue", long, attempt{err: contract.ErrGone}, retryCounted},
		{"a deleted queue in a discovery", onceDiscovery, attempt{err: contract.ErrGone}, retryCounted},
		{"a deleted queue in a long discovery", longDiscovery, attempt{err: contract.ErrGone}, retryUncounted},
		{"a conflict", longDiscovery, attempt{err: fmt.Errorf("wrapped: %w", contract.ErrRetry)}, retryCounted},
		{"a failover", long, attempt{err: contract.Unavailable(pg.ErrHistoryChanged)}, retryCounted},

		{"a slow registration", once, attempt{err: registering, waitsOutOutages: true}, respond},
		{"one with time for another wait", long, attempt{err: registering, elapsed: 19 * s}, retryUncounted},
		{"one without", long, attempt{err: registering, elapsed: 21 * s}, respondEmpty},
		{"one in a drain", long, attempt{err: registering, isDraining: true}, respondEmpty},
		{"one in a discovery", onceDiscovery, attempt{err: registering, elapsed: 7 * s}, retryUncounted},
		{"one late in a discovery", onceDiscovery, attempt{err: registering, elapsed: 9 * s}, respond},

		{"an outage", long, attempt{err: unavailable, outage: 9 * s, elapsed: 33 * s}, awaitDatabase},
		{"a long outage", long, attempt{err: unavailable, outage: 11 * s}, respond},
		{"an outage past the grace", long, attempt{err: unavailable, elapsed: 35 * s}, respond},
		{"a silent database", long, attempt{err: unavailable, isDatabaseSilent: true}, respond},
		{"a newer schema", long, attempt{err: contract.Unavailable(pg.ErrFloor)}, respond},
		{"an outage without a wait", once, attempt{err: unavailable, waitsOutOutages: true}, respond},
		{"no connection", once, attempt{err: unreachable, waitsOutOutages: true}, awaitDatabase},
		{"no connection for long", once, attempt{err: unreachable}, respond},
		{"no connection in time", once, attempt{err: unreachable, waitsOutOutages: true, elapsed: 11 * s}, respond},
	} {
		row.attempt.request = &row.request
		assert.Equal(t, row.want, row.attempt.next(timing), row.name)
	}
}
