package cron

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestTheLowerBoundSkipsNoTick(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put(uuid.New(), rare("late"))

	var p poller
	requireDue := func(due bool) {
		for range testkit.Polls(400*time.Millisecond, time.Millisecond) {
			_, wait, err := p.next(t.Context(), f.env.DB)
			require.NoError(t, err)
			require.Equal(t, due, wait <= 0)
		}
	}
	requireDue(false)

	writer := testkit.ConnectTo(t, f.database.URL)
	testkit.RunSQL(t, writer, `begin; update waggle.schedule set next_at = now()`)
	requireDue(false)

	testkit.RunSQL(t, writer, `commit`)
	requireDue(true)
}
