package kafkanode

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// nodesOf returns a node for each letter.
func nodesOf(letters string) []Node {
	var nodes []Node
	for address := range strings.SplitSeq(letters, "") {
		nodes = append(nodes, Node{Address: address})
	}
	return nodes
}

func TestTheRosterListsANodeBeforeAndAfterItLeads(t *testing.T) {
	t.Parallel()
	roster := NewRoster(nodesOf("ab"))
	now := time.Now()

	for _, step := range []struct {
		event                    string
		passed                   time.Duration
		serving, leaders, listed string
	}{
		{"c starts", 0, "cba", "ab", "abc"},
		{"a peer may not know c", Spread - 1, "abc", "ab", "abc"},
		{"all know c", 1, "abc", "abc", "abc"},
		{"a stops", time.Hour, "bc", "bc", "abc"},
		{"a peer may still name a", Spread - 1, "bc", "bc", "abc"},
		{"none names a", 1, "bc", "bc", "bc"},
		{"b stops", 0, "c", "c", "bc"},
		{"b returns", 1, "bc", "c", "cb"},
		{"only new nodes serve", 1, "ab", "b", "cba"},
		{"two brokers share an address", Spread, "aab", "ba", "ba"},
	} {
		now = now.Add(step.passed)
		leaders, listed := roster.Update(nodesOf(step.serving), now)
		require.Equal(t, nodesOf(step.leaders), leaders, step.event)
		require.Equal(t, nodesOf(step.listed), listed, step.event)
	}
}

func TestANodeGoesOnLeadingUnderANewID(t *testing.T) {
	t.Parallel()
	renumbered := []Node{{Address: "a", ID: 1}, {Address: "b", ID: 2}}
	leaders, listed := NewRoster(nodesOf("ab")).Update(renumbered, time.Now())
	require.Equal(t, renumbered, leaders)
	require.Equal(t, renumbered, listed)
}
