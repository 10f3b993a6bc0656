package taskmetrics

import (
	"strconv"
	"testing"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/process"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

func TestTasksBeyondTheCapsShareOneSeries(t *testing.T) {
	counters := New(process.Metrics{})
	tenants := []uuid.UUID{uuid.New(), uuid.New(), uuid.New()}
	var attempts []taskinfo.Attempt
	for task := range maxTenantTasks + 1 {
		attempts = append(attempts, taskinfo.Attempt{Task: strconv.Itoa(task), Outcome: jobinfo.AttemptFailed})
	}

	for _, tenant := range tenants {
		counters.Add(tenant, "shop", attempts)
	}
	counters.Add(tenants[1], "shop", attempts[:1])

	failed := func(tenant, app, task string) int {
		return int(testutil.ToFloat64(counters.attempts.WithLabelValues(tenant, app, task, "failed")))
	}
	require.Equal(t, maxTasks+1, testutil.CollectAndCount(counters.durations))
	require.Equal(t, 2, failed(tenants[1].String(), "shop", "0"))
	require.Equal(t, 3*len(attempts)-maxTasks, failed("", "", "other"))
	require.Equal(t, 1, failed(tenants[1].String(), "shop", strconv.Itoa(maxTenantTasks-1)))
}
