package agenda

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// walked returns an agenda that is in use.
func walked(t *testing.T, waits Waits) *Agenda {
	a := new(Feed).Agenda("walk")
	a.feed.Passed(Pass{Safe: time.Now()})
	require.Equal(t, Page{Walk: 1000}, a.Next(0, 1000))
	a.Record(waits, true)
	return a
}

func TestARoundListsWhatIsDueOrHasChanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := walked(t, Waits{1: 10, 2: 3600, 3: 3600})
		require.Equal(t, Page{Walk: smallPage, Planned: true}, a.Next(0, 1000))

		a.feed.Changed([]int64{2, 4})
		a.Record(Waits{2: 3600}, false)
		time.Sleep(10 * time.Second)

		first, second := a.Next(0, 2), a.Next(0, 2)
		require.True(t, first.More)
		require.False(t, second.More)
		require.ElementsMatch(t, []int64{1, 2, 4}, append(second.Listed, first.Listed...))
		require.Empty(t, a.Next(0, 2).Listed)

		time.Sleep(staleAfter)
		a.feed.Passed(Pass{Safe: time.Now(), Behind: true})
		require.False(t, a.Next(0, 2).Planned, "the statistics pass does not keep up")
	})
}

func TestNoPartitionWaitsLongerThanADay(t *testing.T) {
	t.Parallel()
	a := walked(t, Waits{1: 3e9})
	require.LessOrEqual(t, time.Until(a.times[1]), maxWait)
}

func TestAWholeWalkFollowsWhenChangesMayHaveBeenMissed(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*Agenda){
		"an error":              (*Agenda).Reset,
		"another broker's pass": func(a *Agenda) { a.feed.Passed(Pass{From: time.Now(), Safe: time.Now()}) },
		"a step of the clock":   func(a *Agenda) { a.feed.Passed(Pass{Safe: time.Now().Add(time.Hour)}) },
		"progress in the future": func(a *Agenda) {
			a.feed.last.To = time.Now().Add(time.Hour)
			a.feed.Passed(Pass{From: a.feed.last.To, Safe: time.Now()})
		},
		"too many partitions": func(a *Agenda) {
			for partition := range int64(maxEntries + 1) {
				a.Add([]int64{partition})
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := walked(t, nil)
			event(a)
			require.False(t, a.Next(7, 1000).Planned, name)

			a.Record(nil, true)
			require.False(t, a.Next(0, 1000).Planned, name)

			a.Record(nil, true)
			require.True(t, a.Next(0, 1000).Planned, name)
		})
	}
}
