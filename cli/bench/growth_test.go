package bench

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
)

func TestPointsAreComparedWithTheFirstOfTheirAxis(t *testing.T) {
	t.Parallel()
	var g GrowthReport
	for _, p := range []Point{{Axis: "a", Rate: 100}, {Axis: "a", Rate: 81}, {Axis: "b", Rate: 10}, {Axis: "a", Rate: 79}, {Axis: "b", Rate: 30}} {
		g.add(p)
	}
	var relative []float64
	var flat []bool
	for _, p := range g.Points {
		relative, flat = append(relative, p.Relative), append(flat, p.Flat)
	}
	require.InDeltaSlice(t, []float64{1, 0.81, 1, 0.79, 3}, relative, 1e-9)
	require.Equal(t, []bool{true, true, true, false, true}, flat)
	var text bytes.Buffer
	g.WriteText(&text)
	require.Contains(t, text.String(), "0.79")
}

// It runs by itself: beside other clusters nothing may get through in such a short time.
func TestGrowthAndHostileOnRealBrokers(t *testing.T) {
	longtest.Require(t)
	config := shortConfig(t)
	config.Rounds, config.Side, config.Profile = 1, 3*time.Second, true
	cluster := realCluster(t, 1)
	cluster.Brokers[0].Admin = pprofServer(t)
	growth, err := Growth(t.Context(), cluster, config, []string{"partitions", "backlog", "parked", "days"}, Sizes{Only: []int64{0, 1, 100}}, nil)
	require.NoError(t, err)
	sizes := map[string][]int64{}
	for _, p := range growth.Points {
		sizes[p.Axis] = append(sizes[p.Axis], p.At)
		require.Positive(t, p.Rate, "%s %d", p.Axis, p.At)
		require.True(t, p.Audit.clean(), "%s %d: %s", p.Axis, p.At, p.Audit)
		require.Zero(t, p.Failed)
	}
	require.Equal(t, map[string][]int64{
		"partitions": {100}, "backlog": {0}, "parked": {0, 100}, "days": {0, 1},
	}, sizes)

	require.Equal(t, []string{"partitions at 100", "parked at 0", "parked at 100", "backlog at 0", "days at 0", "days at 1"}, profiled(growth.Profiles))

	hostile, err := Hostile(t.Context(), cluster, config, []string{"snapshot", "vacuum", "backends", "restart", "broker"}, time.Second)
	require.NoError(t, err)
	require.Len(t, hostile.Cases, 3)
	require.Equal(t, []string{"live100", "snapshot", "vacuum", "backends"}, profiled(hostile.Profiles))
	require.NotEmpty(t, growth.Profiles[0].CPU)
	require.NotEmpty(t, growth.Profiles[0].Allocations)
	require.Contains(t, strings.Join(hostile.Notes, "\n"), "restart skipped: requires a PostgreSQL server started by bench")
	require.Contains(t, strings.Join(hostile.Notes, "\n"), "broker skipped: requires two brokers")
	for _, c := range hostile.Cases {
		require.Zero(t, c.Audit.Lost, "%s: %s", c.Name, &c.Audit)
		require.Zero(t, c.Audit.Disordered, "%s: %s", c.Name, &c.Audit)
		require.Positive(t, c.Audit.Delivered, c.Name)
		require.Positive(t, c.P99Before, c.Name)
	}
	var text bytes.Buffer
	hostile.WriteText(&text)
	require.Contains(t, text.String(), "backends")
}

func profiled(profiles []Profile) (sides []string) {
	for _, p := range profiles {
		sides = append(sides, p.Side)
	}
	return sides
}

func TestBacklogIsConsumedToo(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	config := shortConfig(t)
	config.Rounds = 1
	r := &runner{config: config, cluster: realCluster(t, 1), samples: map[string][]*sample{}}
	defer func() { require.NoError(t, r.close()) }()
	require.NoError(t, r.open(t.Context()))
	shape := live100Shape()
	shape.before = 3000
	got, err := r.liveSide(t.Context(), "growth", shape)
	require.NoError(t, err)
	require.True(t, got.tally.clean(), got.tally)
	require.GreaterOrEqual(t, got.tally.Delivered, int64(3000))
	require.NoError(t, r.clean(t.Context()))
}

// looksAt are counters that rise by perSecond but for an outage.
func looksAt(begin time.Time, perSecond float64, outage, back time.Duration) (looks []hostileSample) {
	n := 0.0
	for at := time.Duration(0); at < 10*time.Second; at += hostileLook {
		if at < outage || at >= back {
			n += perSecond * hostileLook.Seconds()
		}
		looks = append(looks, hostileSample{begin.Add(at), int64(n), int64(n)})
	}
	return looks
}

func TestGapsAndRecovery(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	looks := looksAt(begin, 1000, 3*time.Second, 4200*time.Millisecond)
	require.InDelta(t, 1200, longestGap(looks, begin, begin.Add(10*time.Second)).Milliseconds(), 50)
	took, ok := recovery(looks, begin.Add(3*time.Second), 1000)
	require.True(t, ok)
	require.InDelta(t, 1200, took.Milliseconds(), 100)
	took, ok = recovery(looks, begin.Add(6*time.Second), 1000)
	require.True(t, ok)
	require.Less(t, took, 100*time.Millisecond)
	_, ok = recovery(looks, begin, 2000)
	require.False(t, ok, "it never came to that")
	require.InDelta(t, 2000, consumedBetween(looks, begin, begin.Add(2*time.Second)), 50)
	require.Zero(t, consumedBetween(looks, begin.Add(3*time.Second+hostileLook), begin.Add(4*time.Second)))
}
