package relay_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature/relay"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

type row = relay.Row[string]

// newRows returns a row for each word. The first letter is the partition.
func newRows(tenant uuid.UUID, words string) (rows []row) {
	for word := range strings.FieldsSeq(words) {
		item := broker.PushItem{Queue: "q", Partition: word[:1], Payload: []byte(word)}
		rows = append(rows, row{Source: word, Message: broker.Accepted{PushItem: item, Tenant: tenant, ID: uuid.New()}})
	}
	return rows
}

func sources(rows []row) (words []string) {
	for i := range rows {
		words = append(words, rows[i].Source)
	}
	return words
}

// takeUnless fails with err if the rows include bad. Otherwise it takes all rows but gone, in reverse order.
func takeUnless(gone, bad string, err error) relay.Take[string] {
	return func(_ *pgx.Batch, rows []row) func() ([]int, error) {
		return func() (taken []int, _ error) {
			for i, word := range slices.Backward(sources(rows)) {
				if word == bad {
					return nil, err
				}
				if word != gone {
					taken = append(taken, i)
				}
			}
			return taken, nil
		}
	}
}

func TestMove(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	content, locked := fault.Cause{Reason: fault.DatabaseError}, fault.Cause{Reason: fault.Contention}

	for _, test := range []struct {
		name, gone, bad string
		cause           error
		ordered, stops  bool
		stored, failed  string
	}{
		{name: "a row that was not taken is left out", gone: "a2", stored: "a1 a3 b1"},
		{name: "a bad row fails alone", bad: "a2", cause: content, stored: "a1 a3 b1", failed: "a2"},
		{name: "ordered rows fail as one", bad: "a2", cause: content, ordered: true, stored: "b1", failed: "a1 a2 a3"},
		{name: "a locked partition fails together", bad: "a2", cause: locked, stored: "b1", failed: "a1 a2 a3"},
		{name: "an unknown outcome stops the move", bad: "a2", cause: pg.ErrUnknownOutcome, stops: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var moved, failed []string
			mover := relay.Mover[string]{
				Broker:  plane.Env.Broker,
				Ordered: test.ordered,
				Take:    takeUnless(test.gone, test.bad, test.cause),
				Moved:   func(rows []row) { moved = append(moved, sources(rows)...) },
				Failed:  func(rows []row, _ fault.Cause) { failed = append(failed, sources(rows)...) },
			}
			tenant := uuid.New()
			err := mover.Move(t.Context(), newRows(tenant, "a1 b1 a2 a3"))
			require.Equal(t, test.stops, err != nil, "error: %v", err)

			stored := plane.Consume(t, tenant, "q")
			slices.SortStableFunc(stored, func(a, b string) int { return strings.Compare(a[:1], b[:1]) })
			require.Equal(t, test.stored, strings.Join(stored, " "))
			require.Equal(t, test.failed, strings.Join(failed, " "))
			require.ElementsMatch(t, stored, moved)
		})
	}

	t.Run("tenants with the same names fail separately", func(t *testing.T) {
		failing, healthy := uuid.New(), uuid.New()
		mover := relay.Mover[string]{
			Broker: plane.Env.Broker,
			Take:   takeUnless("", "a1", locked),
			Moved:  func([]row) {},
			Failed: func([]row, fault.Cause) {},
		}
		require.NoError(t, mover.Move(t.Context(), slices.Concat(newRows(failing, "a1"), newRows(healthy, "a2"))))
		require.Equal(t, []string{"a2"}, plane.Consume(t, healthy, "q"))
	})
}
