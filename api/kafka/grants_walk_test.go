package kafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/internal/testkit/featuretest"
)

// grantStep is one request type.
type grantStep struct {
	key kmsg.Key
	// enough has the actions, besides manage, that allow it on the team's own topic.
	enough string
	// foreign is its result for the assets of another team.
	foreign error
}

const everyAction = "produce consume inspect"

var (
	errTopicDenied = kerr.TopicAuthorizationFailed
	errGroupDenied = kerr.GroupAuthorizationFailed
)

// grantWalk is in an order in which all steps succeed.
var grantWalk = []grantStep{
	{kmsg.ApiVersions, everyAction, nil},
	{kmsg.DescribeCluster, everyAction, nil},
	{kmsg.ListPartitionReassignments, everyAction, nil},
	{kmsg.Metadata, everyAction, errTopicDenied},
	{kmsg.DescribeConfigs, everyAction, errTopicDenied},
	{kmsg.DescribeProducers, everyAction, errTopicDenied},
	{kmsg.DescribeLogDirs, everyAction, nil},
	{kmsg.Produce, "produce", errTopicDenied},
	{kmsg.Fetch, "consume inspect", errTopicDenied},
	{kmsg.ListOffsets, "consume inspect", errTopicDenied},
	{kmsg.OffsetForLeaderEpoch, "consume inspect", errTopicDenied},

	{kmsg.FindCoordinator, "consume inspect", nil},
	{kmsg.JoinGroup, "consume", errGroupDenied},
	{kmsg.SyncGroup, "consume", errGroupDenied},
	{kmsg.Heartbeat, "consume", errGroupDenied},
	{kmsg.OffsetCommit, "consume", errTopicDenied},
	{kmsg.OffsetFetch, "consume inspect", errTopicDenied},
	{kmsg.DescribeGroups, "consume inspect", errGroupDenied},
	{kmsg.ListGroups, everyAction, nil},
	{kmsg.LeaveGroup, "consume", errGroupDenied},
	{kmsg.ConsumerGroupHeartbeat, "consume", errTopicDenied},
	{kmsg.ConsumerGroupDescribe, "consume inspect", errGroupDenied},

	{kmsg.ListTransactions, everyAction, nil},
	{kmsg.InitProducerID, "produce consume", nil},
	{kmsg.AddPartitionsToTxn, "produce", errTopicDenied},
	{kmsg.AddOffsetsToTxn, "consume", kerr.InvalidProducerIDMapping},
	{kmsg.TxnOffsetCommit, "consume", errTopicDenied},
	{kmsg.DescribeTransactions, "produce consume", kerr.TransactionalIDNotFound},
	{kmsg.EndTxn, "produce consume", kerr.InvalidProducerIDMapping},

	{kmsg.OffsetDelete, "", errGroupDenied},
	{kmsg.DeleteGroups, "", errGroupDenied},
	{kmsg.AlterConfigs, "", errTopicDenied},
	{kmsg.IncrementalAlterConfigs, "", errTopicDenied},
	{kmsg.AlterPartitionAssignments, "", errTopicDenied},
	{kmsg.CreatePartitions, "", errTopicDenied},
	{kmsg.DeleteRecords, "", errTopicDenied},
	{kmsg.DeleteTopics, "", errTopicDenied},
	{kmsg.CreateTopics, "", errTopicDenied},
}

func TestGrantsCoverEveryRequest(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))

	// Each login sends the first two, and the last has a constant response.
	constant := []kmsg.Key{kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeACLs}
	for key := range cluster.versions {
		declared, owned := kafka.Declares(key)
		require.True(t, declared, "declare the resource of %s in grants.go", key.Name())
		walked := slices.ContainsFunc(grantWalk, func(step grantStep) bool { return step.key == key })
		require.True(t, walked || !owned && slices.Contains(constant, key), "add %s to grantWalk", key.Name())
	}

	for _, action := range []string{"produce", "consume", "inspect", "manage"} {
		t.Run(action+" does its job and no other", func(t *testing.T) {
			own := cluster.newAssets(t, action)
			cluster.team(t, "member", "consume:"+own.topic).expect(nil, own, kmsg.ConsumerGroupHeartbeat)
			team := cluster.team(t, action, action+":"+own.topic)
			for _, step := range grantWalk {
				_, err := team.run(own, step.key)
				switch {
				case action == "manage" || strings.Contains(step.enough, action):
					require.NoError(t, err, step.key.Name())
				case step.key == kmsg.CreateTopics:
					require.Equal(t, kerr.TopicAlreadyExists, err)
				default:
					require.ErrorContains(t, err, "AUTHORIZATION_FAILED", step.key.Name())
				}
			}
		})
	}

	t.Run("no request reaches another team", func(t *testing.T) {
		foreign := cluster.newAssets(t, "payroll")
		owner := cluster.team(t, "owner", "manage:payroll")
		owner.expect(nil, foreign, kmsg.Produce, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.OffsetCommit,
			kmsg.ConsumerGroupHeartbeat, kmsg.InitProducerID, kmsg.AddPartitionsToTxn)
		state := func() (responses []string) {
			for _, key := range []kmsg.Key{
				kmsg.Metadata, kmsg.DescribeConfigs, kmsg.Fetch, kmsg.DescribeGroups, kmsg.OffsetFetch,
				kmsg.ListGroups, kmsg.DescribeTransactions, kmsg.ListTransactions, kmsg.ConsumerGroupDescribe,
				kmsg.DescribeLogDirs,
			} {
				response, err := owner.run(foreign, key)
				require.NoError(t, err, key.Name())
				require.Contains(t, response, `"payroll"`, key.Name())
				responses = append(responses, response)
			}
			return responses
		}
		before := state()

		for _, step := range grantWalk {
			team := cluster.team(t, step.key.Name(), "manage:manage")
			response, err := team.run(foreign.on("payroll"), step.key)
			require.Equal(t, step.foreign, err, step.key.Name())
			if err == nil && step.key != kmsg.FindCoordinator {
				require.NotContains(t, response, "payroll", step.key.Name())
			}
			if err != nil {
				missing, _ := team.run(foreign.on("missing"), step.key)
				require.Equal(t, response, strings.ReplaceAll(missing, "missing", "payroll"), step.key.Name())
			}
		}
		require.Equal(t, before, state())
		owner.expect(nil, foreign, kmsg.Heartbeat, kmsg.EndTxn)
	})
}
