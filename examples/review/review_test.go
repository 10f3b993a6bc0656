package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/waggletest"
)

func TestAPaidOrderShipsAfterTwoWeeks(t *testing.T) {
	tasks := waggletest.NewTasks(t, app)
	job, err := checkout.Submit(t.Context(), order{ID: 1234})
	require.NoError(t, err)

	tasks.Advance(time.Minute)
	_, err = app.Signal(t.Context(), "paid:1234", payment{Amount: 30})
	require.NoError(t, err)

	tasks.Advance(13 * 24 * time.Hour)
	require.Equal(t, client.JobSuspended, tasks.Jobs("checkout")[0].State)
	require.Empty(t, tasks.Jobs("ship"))

	result, err := job.Result(t.Context())
	require.NoError(t, err)
	require.Equal(t, "shipped order 1234, paid 30 with charge-1234", result)
}

func TestAnUnpaidOrderIsNotShipped(t *testing.T) {
	tasks := waggletest.NewTasks(t, app)
	job, err := checkout.Submit(t.Context(), order{ID: 1234})
	require.NoError(t, err)

	_, err = job.Result(t.Context())
	require.ErrorContains(t, err, "the signal was not sent before the timeout")
	require.Empty(t, tasks.Jobs("ship"))
}
