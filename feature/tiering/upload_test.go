package tiering_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/tiered"
)

// forgetful confirms uploads without storing them.
type forgetful struct{ *bucket }

func (forgetful) Put(context.Context, string, []byte) error { return nil }

func TestBodiesStayUnlessTheirObjectCanBeRead(t *testing.T) {
	f := newTiered(t)
	f.push("q", "p", 1000)

	f.use(tiered.NewReader(t, forgetful{f.bucket}))
	require.ErrorContains(t, f.tryMove(), "does not return")

	f.use(tiered.NewReader(t, f.bucket))
	f.bucket.SetHook(func(_ context.Context, operation, _ string) error {
		if operation == "get" {
			return errOutage
		}
		return nil
	})
	require.ErrorIs(t, f.tryMove(), errOutage)
	require.Equal(t, 2, f.references())
}

func TestAnOutageRegistersOnlyOneObject(t *testing.T) {
	f := newTiered(t)
	m := f.mover()
	f.push("q", "p", 1000)
	f.settle(m)
	for _, queue := range []string{"a", "b", "c"} {
		f.configure(queue, options{"storage": "tiered"})
		f.push(queue, "p", 1000)
	}

	f.bucket.SetHook(func(_ context.Context, operation, _ string) error {
		if operation == "put" {
			return errOutage
		}
		return nil
	})
	_, err := m.Settle(f.ctx)
	require.ErrorIs(t, err, errOutage)
	require.Equal(t, 1, f.count("object where not complete"))

	f.bucket.Fail(nil)
	m.SkipPauses()
	require.EqualValues(t, 3, f.settle(m))
	require.Len(t, f.bucket.Names(), 7, "five objects, the marker and a beacon, but no probe")
}
