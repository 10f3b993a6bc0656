package sweep

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func requirePositions(t *testing.T, want string, s *Sweep, now time.Time) {
	t.Helper()
	positions, err := json.Marshal(s.positions(now))
	require.NoError(t, err)
	require.JSONEq(t, want, string(positions))
}

func TestARangeRestartsEveryHour(t *testing.T) {
	t.Parallel()
	s, now := Of(t.Context(), ""), time.Now()
	s.Advance(Batch{began: now, ranges: []deletion{{"many", fewRows, []byte("7")}, {"few", 1, []byte("7")}}})
	s.Advance(Batch{began: now.Add(time.Minute), ranges: []deletion{{"many", 1, []byte("8")}}})
	requirePositions(t, `{"after": null, "many": 8}`, s, now)

	now = now.Add(restartEvery)
	s.Advance(Batch{began: now, full: true, ranges: []deletion{{"many", 0, nil}}})
	requirePositions(t, `{"after": null}`, s, now)

	s.Advance(Batch{began: now, ranges: []deletion{{"many", 1, []byte("2")}}})
	requirePositions(t, `{"after": null, "many": 2}`, s, now)

	now = now.Add(restartEvery)
	s.Advance(Batch{began: now, ranges: []deletion{{"many", 0, nil}}})
	requirePositions(t, `{"after": null, "many": 2}`, s, now)
}

func TestAPageIsLeftOnlyWhenItIsDone(t *testing.T) {
	t.Parallel()
	s := Of(t.Context(), "")
	firstPage := []deletion{{pageKey, 0, []byte("500")}}
	s.Advance(Batch{full: true, ranges: firstPage})
	requirePositions(t, `{"after": null}`, s, time.Now())

	s.Advance(Batch{ranges: firstPage})
	requirePositions(t, `{"after": 500}`, s, time.Now())
	require.False(t, s.visitedAll)

	s.Advance(Batch{ranges: []deletion{{pageKey, 0, nil}}})
	requirePositions(t, `{"after": null}`, s, time.Now())
	require.True(t, s.visitedAll)

	for page := 1; page <= maxCycle; page++ {
		s.Advance(Batch{ranges: firstPage})
		require.True(t, s.continues(Batch{Rows: busyRows}))
		require.Equal(t, page == maxCycle, s.continues(Batch{}))
	}
}
