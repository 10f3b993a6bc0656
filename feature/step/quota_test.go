package step

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
)

func TestOnlyAJobThatStartsToWaitNeedsRoom(t *testing.T) {
	f := newFixture(t)
	first := f.start("1")
	f.await(first, sleep("nap"))
	f.suspended = feature.NewGate(f.env, 1, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountSuspended(ctx, f.env.DB, tenant)
	})

	_, err := f.Suspend(t.Context(), first.Holder, "nap")
	require.ErrorIs(t, err, ErrLeaseLost, "a retry learns that the job has left its worker")

	second := f.start("2")
	f.store(second, sleep("nap"))
	_, err = f.Suspend(t.Context(), second.Holder, "nap")
	require.ErrorIs(t, err, errSuspendedQuota)

	f.exec("update waggle.job_step set deadline = now() where job = '" + second.Key.String() + "'")
	suspended, err := f.Suspend(t.Context(), second.Holder, "nap")
	require.NoError(t, err)
	require.False(t, suspended, "its wait is over")
	f.status(second, jobinfo.Ready)
}
