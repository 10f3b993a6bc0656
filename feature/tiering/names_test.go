package tiering

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/tiering/store"
)

func TestNamesAreUniqueAndKeepTheirForms(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		cluster := uuid.NewString()
		now := time.Unix(random.Int64N(1<<33), 0)
		delay := time.Duration(random.Int64N(int64(MaxDeleteDelay))).Round(time.Second)
		queue := random.Int64()

		object := objectName(cluster, queue, now)
		require.NotEqual(t, object, objectName(cluster, queue, now))
		require.Regexp(t, objectPattern(cluster), object)
		require.NotRegexp(t, objectPattern(cluster), beaconName(cluster, now, delay))

		parsed, ok := beaconDelay(beaconName(cluster, now, delay))
		require.True(t, ok)
		require.Equal(t, delay, parsed)
	}
}

func FuzzBeaconNames(f *testing.F) {
	f.Add(beaconName("c", time.Unix(0, 0), MaxDeleteDelay))
	f.Add("c/beacons/20260101T000000Z-AAAAAAAAAAAAAAAAAAAA-9999999999s")
	f.Fuzz(func(t *testing.T, name string) {
		if delay, ok := beaconDelay(name); ok {
			require.GreaterOrEqual(t, delay, time.Duration(0))
			require.NotRegexp(t, objectPattern("c"), name)
		}
	})
}

func TestOnlyRulesThatApplyLeaveABodyToRetention(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rules                rules
		consumed, unconsumed bool
	}{
		{rules{Retention: 7200, CompletedRetention: 7200}, false, false},
		{rules{RetentionEnabled: true, Retention: 7201}, false, false},
		{rules{RetentionEnabled: true, Retention: 7200}, true, true},
		{rules{RetentionEnabled: true, CompletedRetention: 7200}, true, false},
		{rules{MaxWait: 7200}, false, true},
	} {
		require.Equal(t, c.consumed, c.rules.expiresSoon(store.Candidate{Age: time.Hour, Consumed: true}), c)
		require.Equal(t, c.unconsumed, c.rules.expiresSoon(store.Candidate{Age: time.Hour}), c)
	}
}
