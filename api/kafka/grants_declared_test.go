package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/domain/grant"
)

func TestAnUndeclaredRequestTypeIsClosedToGrants(t *testing.T) {
	t.Parallel()
	grants, err := grant.Parse([]string{"manage:*"})
	require.NoError(t, err)

	c := &conn{session: session{grants: grants}, reading: t.Context()}
	require.True(t, c.newCall(kmsg.Metadata, "").sees("t"))
	require.False(t, c.newCall(kmsg.ElectLeaders, "").sees("t"))
}

func TestProducerScopesDoNotOverlap(t *testing.T) {
	t.Parallel()
	grants, err := grant.Parse([]string{"produce:t"})
	require.NoError(t, err)

	stored := func(subject, id string) string {
		return (&call{subject: subject, grants: grants}).storedTransaction(id)
	}
	require.NotEqual(t, stored("a", "b/c"), stored("a/b", "c"))
	require.NotEqual(t, stored("a%2Fb", "c"), stored("a/b", "c"))
	require.False(t, (&call{grants: grants}).mayTransact(), "tokens without a subject would share their IDs")
}
