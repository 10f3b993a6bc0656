package commit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/fault"
	"waggle/internal/lib/budget"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// The records of a request stay in memory while one of them is remembered, together with all the memory that was made
// for them.
func TestMemoryForRecordsIsKeptOnlyWhenTheyFillIt(t *testing.T) {
	t.Parallel()
	items := make([]PushItem, 100)
	for i := range items {
		items[i] = PushItem{
			Queue: "q", Partition: "p", Payload: make([]byte, 1000), TransactionID: string(rune('a' + i)),
			HasTransactionID: true,
		}
	}
	groups := groupItems(items, make([]PushResult, len(items)), "")
	require.Len(t, groups[0].joined, groups[0].bytes)
	for i := range items {
		items[i].TransactionID = "the same"
	}
	groups = groupItems(items, make([]PushResult, len(items)), "")
	require.Len(t, groups[0].records, 1)
	require.Nil(t, groups[0].joined)
	for i := range items {
		items[i].TransactionID, items[i].Partition = string(rune('a'+i)), string(rune('p'+i%2))
	}
	groups = groupItems(items, make([]PushResult, len(items)), "")
	require.Len(t, groups, 2)
	require.Nil(t, groups[0].joined, "the other half is not its own")
}

func TestRoomForAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &Service{timing: DefaultTiming(), room: budget.New(100)}
		room, ok := b.Admit(t.Context(), 1000)
		require.True(t, ok, "what is larger than the room passes alone")
		entered := make(chan bool, 1)
		go func() {
			other, ok := b.Admit(t.Context(), 1)
			if ok {
				other.Release()
			}
			entered <- ok
		}()
		synctest.Wait()
		require.Empty(t, entered, "the room is full")
		room.Release()
		require.True(t, <-entered)
	})
}

func TestCauseOf(t *testing.T) {
	t.Parallel()
	sqlstate := func(code string) error { return &pgconn.PgError{Code: code, Message: "secret"} }
	for reason, errs := range map[string][]error{
		fault.DatabaseUnreachable: {
			sqlstate("57P01"), sqlstate("08006"), io.ErrUnexpectedEOF, contract.Unavailable(errors.New("secret")),
		},
		fault.DatabaseReadOnly: {
			contract.Unavailable(sqlstate("25006")), schema.ErrStandby, pgconn.ErrReadOnlyConnection,
		},
		fault.DatabaseConnectionLimit: {
			sqlstate("53300"), &pgconn.PgError{Code: "08P01", Message: "no more connections allowed (max_client_conn)"},
		},
		fault.DatabaseAuthentication: {
			sqlstate("28P01"), &pgconn.PgError{Code: "08P01", Message: "SASL authentication failed"},
		},
		fault.DatabaseDiskFull: {sqlstate("53100")},
		fault.DatabaseTimeout: {
			sqlstate("57014"), sqlstate("25P03"), sqlstate("25P04"), context.DeadlineExceeded,
			contract.Unavailable(contract.ErrTimeout),
		},
		fault.DatabaseError:  {sqlstate("XX001"), sqlstate("")},
		fault.Contention:     {sqlstate("40P01"), sqlstate("55P03"), contract.ErrRegistering},
		fault.Overloaded:     {sqlstate("53200"), contract.ErrOverloaded},
		fault.BrokerOutdated: {contract.Unavailable(pg.ErrFloor)},
		fault.TenantLimit:    {contract.ErrLimit, errPushLimit},
		fault.Encryption:     {&contract.SealedError{}, ErrNoKey},
		fault.Draining:       {contract.ErrClosed},
		fault.Internal:       {errors.New("secret")},
		fault.OutcomeUnknown: {
			contract.ErrResponseLost, errors.Join(sqlstate("57P01"), pg.ErrUnknownOutcome),
			&pgconn.PgError{Code: "53100", SeverityUnlocalized: "PANIC"},
		},
	} {
		for _, err := range errs {
			results := make([]PushResult, 2)
			failGroups(groupItems([]PushItem{item("q", "p", 1), item("q", "p", 1)}, results, ""),
				fmt.Errorf("flush: %w", err))
			for _, r := range results {
				require.Equal(t, reason, r.Cause.Reason, err)
				require.Equal(t, reason == fault.OutcomeUnknown, r.OutcomeUnknown(), err)
				require.Equal(t, reason != fault.OutcomeUnknown, r.NotStored(), err)
				require.NotContains(t, r.Cause.Error(), "secret")
			}
		}
	}
}

// They share one time limit, which a statement for each would use up.
func TestPushesThatWaitedThroughAFailoverArePlacedTogether(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	const partitions = 50
	items := make([]PushItem, partitions)
	for i := range items {
		items[i] = item("q", fmt.Sprint(i), i)
	}
	results := make([]PushResult, partitions)
	groups := b.resolveGroups(t.Context(), contract.DefaultTenant, groupItems(items, results, ""))
	var pending sync.WaitGroup
	pending.Add(partitions)
	for _, g := range groups {
		g.done = pending.Done
	}
	b.catalog.Reset()
	var looks atomic.Int64
	proxy.CutOn(pgtest.BeforeServer, func(sql string) bool {
		if strings.Contains(sql, "-- FindPartitions") {
			looks.Add(1)
		}
		return false
	})
	waited := &flight{l: b.lanes[0], groups: groups}
	waited.placeMoved()
	pending.Wait()
	require.Equal(t, int64(1), looks.Load())
	for _, r := range results {
		require.Equal(t, Queued, r.Status)
	}
}
