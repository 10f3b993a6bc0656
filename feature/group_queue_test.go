package feature

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGroupTakesTheOldestRequestsUpToItsWeight(t *testing.T) {
	t.Parallel()
	group := NewGroup[int](Env{}, 10, nil)
	for _, weight := range []int{4, 6, 1, 20, 2} {
		group.waiting = append(group.waiting, &member[int]{request: weight, weight: weight})
	}
	first, last := group.waiting[0], group.waiting[4]

	_, requests := group.take(first)
	require.Equal(t, []int{4, 6}, requests)
	_, requests = group.take(first)
	require.Empty(t, requests, "a request that is in a transaction leads no other")

	for _, want := range [][]int{{1}, {20}, {2}} {
		_, requests = group.take(last)
		require.Equal(t, want, requests)
	}
}

func TestACancelledRequestLeavesItsGroup(t *testing.T) {
	t.Parallel()
	group := NewGroup[int](Env{}, 10, nil)
	for range groupTurns {
		group.turn <- struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	require.ErrorIs(t, group.Commit(ctx, 1, 1), context.Canceled)
	require.Empty(t, group.waiting)
}
