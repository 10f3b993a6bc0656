package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/internal/domain/grant"
)

// resource is what the handler of a request type checks against grants.
type resource uint8

const (
	// undeclared closes a request type to grants: its handler sees only the sender's roles.
	undeclared resource = iota
	// clusterResource is for requests that reveal and change nothing of any queue.
	clusterResource
	// topicResource is each topic that the request names or lists.
	topicResource
	// groupResource is the group in each of its topics. See group.Permit.
	groupResource
	// transactionResource is a transactional ID of the sender's subject, and the topics and groups added to it.
	transactionResource
)

// resources has an entry for each request type. TestGrantsCoverEveryRequest needs a case for each, too.
var resources = map[kmsg.Key]resource{
	kmsg.ApiVersions:                clusterResource,
	kmsg.SASLHandshake:              clusterResource,
	kmsg.SASLAuthenticate:           clusterResource,
	kmsg.DescribeCluster:            clusterResource,
	kmsg.DescribeACLs:               clusterResource,
	kmsg.ListPartitionReassignments: clusterResource,
	kmsg.FindCoordinator:            clusterResource,

	kmsg.Metadata:                  topicResource,
	kmsg.Produce:                   topicResource,
	kmsg.Fetch:                     topicResource,
	kmsg.ListOffsets:               topicResource,
	kmsg.OffsetForLeaderEpoch:      topicResource,
	kmsg.DescribeProducers:         topicResource,
	kmsg.DescribeConfigs:           topicResource,
	kmsg.DescribeLogDirs:           topicResource,
	kmsg.CreateTopics:              topicResource,
	kmsg.CreatePartitions:          topicResource,
	kmsg.AlterConfigs:              topicResource,
	kmsg.IncrementalAlterConfigs:   topicResource,
	kmsg.AlterPartitionAssignments: topicResource,
	kmsg.DeleteRecords:             topicResource,
	kmsg.DeleteTopics:              topicResource,

	kmsg.JoinGroup:      groupResource,
	kmsg.SyncGroup:      groupResource,
	kmsg.Heartbeat:      groupResource,
	kmsg.LeaveGroup:     groupResource,
	kmsg.OffsetCommit:   groupResource,
	kmsg.OffsetFetch:    groupResource,
	kmsg.OffsetDelete:   groupResource,
	kmsg.DescribeGroups: groupResource,
	kmsg.ListGroups:     groupResource,
	kmsg.DeleteGroups:   groupResource,

	kmsg.ConsumerGroupHeartbeat: groupResource,
	kmsg.ConsumerGroupDescribe:  groupResource,

	kmsg.InitProducerID:       transactionResource,
	kmsg.AddPartitionsToTxn:   transactionResource,
	kmsg.AddOffsetsToTxn:      transactionResource,
	kmsg.TxnOffsetCommit:      transactionResource,
	kmsg.EndTxn:               transactionResource,
	kmsg.DescribeTransactions: transactionResource,
	kmsg.ListTransactions:     transactionResource,
}

// grantsFor returns the grants that count in a request of that type.
func (s *session) grantsFor(key kmsg.Key) grant.Set {
	if resources[key] == undeclared {
		return grant.Set{}
	}
	return s.grants
}

// mayTry reports whether the sender has a role of the level, or a grant for some queue.
func (c *call) mayTry(level auth.Level) bool {
	return c.may(level) || c.grants.AllowsSome(grant.Produce|grant.Consume|grant.Inspect)
}

// mayProduceSome includes consumers, who may write to their retry queues and commit offsets in transactions.
func (c *call) mayProduceSome() bool {
	return c.may(auth.WriteOnly) || c.grants.AllowsSome(grant.Produce|grant.Consume)
}

// sees reports whether the sender may learn that a topic exists. It is for lists, and logs nothing.
func (c *call) sees(topic string) bool { return c.hasAnyRole() || c.grants.Allows(grant.ToSee(topic)) }

// allows reports whether the sender has a role of the level, or a grant that meets the need. It logs a missing grant.
func (c *call) allows(level auth.Level, need grant.Need) bool {
	if c.may(level) || c.grants.Allows(need) {
		return true
	}
	c.reportMissing(need)
	return false
}

// checkTopic is allows for the administrative requests, whose responses have room for the cause.
func (c *call) checkTopic(level auth.Level, need grant.Need) error {
	if c.allows(level, need) {
		return nil
	}
	return refuseTopic(kerr.TopicAuthorizationFailed, "this request needs the %s role, or the grant %s",
		level, logText(need.String()))
}

// reportMissing logs the grant that a restricted sender lacks, because most responses have only an error code.
func (c *call) reportMissing(need grant.Need) {
	if c.grants.Empty() {
		return
	}

	server := c.conn.server
	server.logs.grants.Do(func() {
		server.log.Warn("a Kafka client lacks a grant", zap.String("code", "WG0906"), zap.String("host", c.host),
			zap.Stringer("tenant", c.tenant), zap.String("subject", logText(c.subject)),
			zap.String("grant", logText(need.String())))
	})
}
