package node

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/fault"
)

func TestWriteFailuresKeepReadinessDuringAnOutage(t *testing.T) {
	t.Parallel()
	var failures writeFailures
	for range 100 {
		require.True(t, failures.record(fault.Cause{Reason: fault.DatabaseUnreachable}).Ready)
	}
	require.False(t, failures.record(fault.Cause{Reason: fault.DatabaseReadOnly}).Ready)
	require.True(t, failures.record(nil).Ready)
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
