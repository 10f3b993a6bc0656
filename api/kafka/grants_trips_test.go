package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestGrantsAddNoStatementToGroupRequests(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	cluster := newSharedCluster(t, featuretest.Open(t, tap.URL(), nil))

	trips := func(team teamConn, a *assets) string {
		team.expect(nil, a, kmsg.JoinGroup)
		tap.Take()
		// The second join is a static member's restart, which does not wait.
		team.expect(nil, a, kmsg.SyncGroup, kmsg.JoinGroup, kmsg.Heartbeat, kmsg.OffsetCommit, kmsg.OffsetFetch,
			kmsg.DescribeGroups, kmsg.ListGroups, kmsg.LeaveGroup, kmsg.OffsetDelete, kmsg.DeleteGroups,
			kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe)
		return fmt.Sprint(tap.Take().With("read_group", "read_members", "read_metadata", "group_topics", "heartbeat",
			"commit_fence", "commit_restricted", "read_offsets", "list_groups"))
	}
	withRole := trips(cluster.logIn(t, keyset.Key{Role: "admin", Tenant: saslOwn}), cluster.newAssets(t, "a"))
	withGrant := trips(cluster.team(t, "team", "manage:b"), cluster.newAssets(t, "b"))

	require.Contains(t, withRole, "commit_member")
	require.Equal(t, withRole, strings.ReplaceAll(withGrant, "commit_restricted", "commit_member"))
}
