package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/pg/pgtest"
)

func TestSQSPurgeSparesANewerQueue(t *testing.T) {
	t.Parallel()
	b := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 1).brokers[0]
	b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 1)})
	old, err := b.RefreshSQSQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	row := b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"})

	_, err = b.DeleteQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	require.Equal(t, Queued, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 2)})[0].Status)

	require.ErrorIs(t, b.PurgeSQSQueue(t.Context(), old, PerMessage), ErrUnknownQueue)
	// The queue can also be replaced between the purge's two steps.
	require.ErrorIs(t, b.manage.PurgeSQSGroup(t.Context(), row), ErrUnknownQueue)

	_, err = b.GroupSettings(t.Context(), DefaultTenant, "q", SQSGroup)
	require.ErrorIs(t, err, ErrNotFound)
}
