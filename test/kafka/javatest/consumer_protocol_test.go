package javatest_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

func TestConsumerProtocolKeepsALedgerThroughFaults(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		r := startGroupRun(t, javatest.StartCluster(t), client)
		r.start(memberConfig{name: "a"})
		r.awaitShares("a")
		r.requireProtocol("consumer")
		r.readDuringARebalance()
		r.start(memberConfig{name: "b", usesPattern: true})
		r.awaitShares("a", "b")
		require.Len(t, r.lines("revoked"), 3+3, "only the partitions that move are revoked")

		r.start(memberConfig{name: "c"})
		for _, broker := range r.cluster.Brokers {
			broker.Signal(syscall.SIGTERM)
			require.Zero(t, broker.ExitCode(t, testkit.Timeout))
			broker.Restart(t)
			r.produce()
		}
		r.awaitShares("a", "b", "c")
		require.Len(t, r.lines("revoked"), 3+3+2)

		// One of the brokers is the coordinator. Each stays down until the group has rebalanced without it.
		r.stop("a")
		r.withoutBroker(0, "b", "c")
		r.start(memberConfig{name: "d"})
		r.withoutBroker(1, "b", "c", "d")
		r.stop("b")
		r.withoutBroker(2, "c", "d")
		r.audit()
	})
}

func (r *groupRun) withoutBroker(index int, members ...string) {
	r.Helper()
	r.cluster.Brokers[index].Kill()
	r.awaitShares(members...)
	r.cluster.Brokers[index].Restart(r)
}

// readDuringARebalance adds a member that never asks for its partitions, so the rebalance stays open. The only other
// member must go on reading its half.
func (r *groupRun) readDuringARebalance() {
	request := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: groupName, MemberID: "silent", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{groupTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	conn := kafkatest.Dial(r, r.cluster.Addresses[0])
	require.Zero(r, kafkatest.Do[*kmsg.ConsumerGroupHeartbeatResponse](conn, request).ErrorCode)
	testkit.EventuallyEvery(r, roundInterval, "partitions are revoked", func() bool {
		return len(r.lines("revoked")) > 0
	})
	r.awaitShares("a", "")
	require.Equal(r, "Reconciling", r.describe().State)
	require.Len(r, r.lines("revoked"), 3)

	request.MemberEpoch = -1
	require.Zero(r, kafkatest.Do[*kmsg.ConsumerGroupHeartbeatResponse](conn, request).ErrorCode)
	r.awaitShares("a")
}

func TestConsumerProtocolIsDeployedAndRolledBack(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		r := startGroupRun(t, startSingleBroker(t, pgtest.New(t, pgtest.Finalized()).URL), client)
		r.start(memberConfig{name: "old", isClassic: true})
		r.awaitShares("old")
		r.replace("old", memberConfig{name: "new"}, "ConsumerGroupHeartbeat")
		r.requireProtocol("consumer")
		r.replace("new", memberConfig{name: "restored", isClassic: true}, "JoinGroup")
		r.requireProtocol("classic")
		r.audit()
	})
}

// replace lets a member of the other protocol wait for longer than the clients' own timeouts. api is how it joins.
func (r *groupRun) replace(old string, next memberConfig, api string) {
	const overlap, maxPerSecond = 70 * time.Second, 5
	requests := func(api string) float64 {
		return r.cluster.Brokers[0].Metric(r, `waggle_kafka_request_duration_seconds_count{api="`+api+`"}`)
	}

	before := requests(api) + requests("FindCoordinator")
	r.start(next)
	for range testkit.Polls(overlap, time.Second) {
		r.produce()
	}
	retries := requests(api) + requests("FindCoordinator") - before
	r.Logf("%s sent %v requests in %v", next.name, retries, overlap)
	assert.Positive(r, retries)
	assert.Less(r, retries, maxPerSecond*overlap.Seconds(), "the waiting member must back off")

	r.awaitShares(old)
	r.stop(old)
	r.awaitShares(next.name)
}

func TestConsumerProtocolKeepsAStaticMembersPartitions(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		r := startGroupRun(t, startSingleBroker(t, pgtest.New(t, pgtest.Finalized()).URL), client)
		r.start(memberConfig{name: "other"})
		r.start(memberConfig{name: "static", instance: "one"})
		r.awaitShares("other", "static")
		epoch := r.describe().Epoch

		r.stop("static")
		r.start(memberConfig{name: "restarted", instance: "one"})
		r.awaitShares("other", "restarted")
		require.Equal(t, epoch, r.describe().Epoch, "the group has rebalanced")
		r.audit()
	})
}

func TestConsumerProtocolReplacesAKilledMember(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		r := startGroupRun(t, startSingleBroker(t, pgtest.New(t, pgtest.Finalized()).URL), client)
		r.start(memberConfig{name: "survivor"})
		victim := startLibrdkafka(r, memberConfig{name: "victim"})
		r.awaitShares("survivor", "victim")

		victim.Kill()
		r.awaitShares("survivor", "")
		r.awaitShares("survivor")
		r.drain()

		// What the victim had not committed is received twice.
		distinct := map[string]bool{}
		for _, e := range r.events() {
			if e.kind == "received" {
				distinct[fmt.Sprint(e.partition, e.entry)] = true
			}
		}
		require.Len(t, distinct, groupPartitions*len(r.acked[0]))
		require.Empty(t, r.lines("error", "lost"))
	})
}

func TestConsumerProtocolCommitsWithoutJoining(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		r := startGroupRun(t, startSingleBroker(t, pgtest.New(t, pgtest.Finalized()).URL), client)
		for _, name := range []string{"before", "member", "after"} {
			r.start(memberConfig{name: name, assignsItself: name != "member"})
			r.awaitShares(name)
			r.drain()
		}
		require.Empty(t, r.lines("error"))
		require.Len(t, r.lines("received"), groupPartitions*len(r.acked[0]))
	})
}

func TestConsumerProtocolSkipsNothingAfterAFailover(t *testing.T) {
	withEachClient(t, func(t *testing.T, client groupClient) {
		primary := pgtest.NewServer(t, nil)
		database := pgtest.New(t, pgtest.On(primary), pgtest.Finalized())
		standby := pgtest.NewStandby(t, primary)
		service := pgtest.NewProxy(t, database.URL)
		r := startGroupRun(t, startSingleBroker(t, service.URL()), client)
		r.start(memberConfig{name: "a"})
		r.awaitShares("a")

		// The standby misses a rebalance, and records that the group has read and committed.
		standby.CatchUp()
		standby.Lag()
		r.start(memberConfig{name: "b"})
		r.awaitShares("a", "b")
		r.awaitEnd()
		primary.StopImmediately()
		t.Cleanup(primary.Start) // for dropping the database
		standby.Promote()
		service.Redirect(t, database.On(standby.Server))

		// The new log grows beyond the members' positions, so that those are in range again.
		for range len(r.acked[0]) {
			r.produce()
		}
		testkit.EventuallyEvery(t, roundInterval, "both members give up their partitions", func() bool {
			return len(r.lines("lost", "revoked")) >= 3+groupPartitions
		})
		r.awaitShares("a", "b")
		r.requireProtocol("consumer")
		r.drain()

		received := map[int32][]ledgerEntry{}
		for _, e := range r.events() {
			received[e.partition] = append(received[e.partition], e.entry)
		}
		for partition, acked := range r.acked {
			require.Subset(t, received[partition], acked, "partition %d", partition)
		}
	})
}

func TestConsumerProtocolCopiesExactlyOnceAcrossRebalances(t *testing.T) {
	javatest.Require(t)
	t.Parallel()
	r := startGroupRun(t, startSingleBroker(t, pgtest.New(t, pgtest.Finalized()).URL), javaMember)
	r.cluster.CreateTopic(t, "copy", groupPartitions)
	r.start(memberConfig{name: "a", copies: true})
	r.awaitShares("a")
	r.start(memberConfig{name: "b", copies: true})
	r.awaitShares("a", "b")
	r.stop("a")
	r.awaitShares("b")
	r.requireProtocol("consumer")
	r.audit()

	copied := map[int32][]ledgerEntry{}
	for _, record := range r.cluster.Read(t, "copy", groupPartitions*len(r.acked[0])) {
		copied[record.Partition] = append(copied[record.Partition], ledgerEntry{record.Offset, string(record.Value)})
	}
	require.Equal(t, r.acked, copied)
}

func startSingleBroker(t *testing.T, database string) *javatest.Cluster {
	brokers := testkit.StartKafkaCluster(t, database, 1)
	return &javatest.Cluster{Endpoint: javatest.Endpoint{Addresses: brokers.KafkaAddresses()}, Brokers: brokers}
}
