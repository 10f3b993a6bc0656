package flow

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/internal/domain/jobinfo"
)

func TestHintsAreFollowedAtOnceUntilTheyKeepComing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// The pause follows a batch, so one more than the burst begins at once.
		want := slices.Repeat([]time.Duration{0}, hintBurst+1)
		want = append(want, hintPause, 2*hintPause, 3*hintPause)

		start, batches := time.Now(), make(chan time.Duration)
		h := newHints(zap.NewNop(), func(context.Context, []jobinfo.Place) ([]jobinfo.Place, error) {
			batches <- time.Since(start)
			return nil, nil
		})
		go h.run(t.Context())

		var began []time.Duration
		for range want {
			h.add([]jobinfo.Place{{}})
			began = append(began, <-batches)
		}
		require.Equal(t, want, began)
	})
}
