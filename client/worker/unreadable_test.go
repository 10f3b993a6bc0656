package worker

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/fault"
)

func TestUnreadableMessagesDoNotStopAWorker(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{fault.ObjectStoreUnavailable, fault.ObjectDamaged} {
		err := &client.Error{Status: http.StatusServiceUnavailable, Code: reason, Reason: reason}
		require.False(t, isPermanent(err), reason)
	}
}
