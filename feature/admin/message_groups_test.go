package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAMessageThatLeftTheLogKeepsAStateInEachGroup(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	partition := b.partition(queue, "p")
	b.letter(queue, partition, "failed", "t-0", "1", past)
	b.cursor(partition, b.group(queue, "failed", true), 0, nil, 0)
	b.cursor(partition, b.group(queue, "slow", true), -1, nil, 0)
	b.group(queue, "elsewhere", false)

	query := MessageGroupsQuery{Partition: b.ids.Partition(partition), ID: "t-0", Limit: 100}
	page, err := b.reader.MessageGroups(t.Context(), b.tenant, query)
	require.NoError(t, err)
	require.False(t, page.Retained)

	states := map[string]StateInGroup{}
	for _, g := range page.Groups {
		states[g.Group] = g.State
	}
	want := map[string]StateInGroup{"elsewhere": StateNotSubscribed, "failed": StateDeadLetter, "slow": StateRemoved}
	require.Equal(t, want, states)
}

func TestAPageOfGroupsEndsAtItsTimeLimitAndStillAdvances(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	partition := b.partition(queue, "p")
	b.letter(queue, partition, "a", "t-0", "1", past)
	names := []string{"a", "b", "c"}
	for _, name := range names {
		b.group(queue, name, true)
	}

	query := MessageGroupsQuery{Partition: b.ids.Partition(partition), ID: "t-0", Limit: 100}
	for _, name := range names {
		page, err := b.reader.messageGroups(t.Context(), b.tenant, query, -time.Second)
		require.NoError(t, err)
		require.Len(t, page.Groups, 1)
		require.Equal(t, name, page.Groups[0].Group)
		query.After = page.NextAfter
	}
	require.Empty(t, query.After)
}
