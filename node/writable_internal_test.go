package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/fault"
)

func TestWriteFailuresTolerateAShortOutage(t *testing.T) {
	t.Parallel()
	var failures writeFailures
	outage, start := fault.Cause{Reason: fault.DatabaseUnreachable}, time.Now()
	require.True(t, failures.record(outage, start).Ready)
	require.True(t, failures.record(outage, start.Add(outageGrace-time.Second)).Ready)
	require.Equal(t, fault.DatabaseUnreachable, failures.record(outage, start.Add(outageGrace)).Reason)
	require.True(t, failures.record(nil, start.Add(2*outageGrace)).Ready)
	require.True(t, failures.record(outage, start.Add(3*outageGrace)).Ready)
}

func TestWriteFailuresDoNotOverrideDraining(t *testing.T) {
	t.Parallel()
	n := &Node{logger: zap.NewNop()}
	n.setReadiness(false, "WG0002", "draining")
	var failures writeFailures
	readOnly := fault.Cause{Reason: fault.DatabaseReadOnly}
	for _, err := range []error{readOnly, readOnly, nil} {
		n.reportWrite(&failures, err)
		require.Equal(t, "WG0002", n.readiness.Load().Code)
	}
}
