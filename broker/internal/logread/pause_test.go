package logread

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectread"
)

// patientSource allows every wait.
type patientSource struct{ Source }

func (patientSource) Wait(wanted time.Duration) (time.Duration, <-chan struct{}) { return wanted, nil }

func TestAFailureWithoutRecordsIsDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pause := func(maxWait time.Duration, logs ...Log) time.Duration {
			f := &fetch{Reader: New(Config{Source: patientSource{}}), logs: logs, arrived: time.Now()}
			f.request.MaxWait = maxWait
			f.subscription = f.Subscribe(nil)
			defer f.subscription.Close()

			require.NoError(t, f.pauseAfterFailure(t.Context()))
			return time.Since(f.arrived)
		}

		failed := Log{Unreadable: &objectread.Error{}}
		require.Equal(t, minFailurePause, pause(0, failed))
		require.Equal(t, maxFailurePause, pause(time.Hour, failed, Log{}))
		require.Zero(t, pause(time.Hour, failed, Log{segments: 1}))
		require.Zero(t, pause(time.Hour, Log{}))
	})
}
