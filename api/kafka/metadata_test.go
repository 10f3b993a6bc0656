package kafka

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestMetadata(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)

	t.Run("every version describes brokers and partitions", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		id := c.configure("orders", map[string]any{"keyPartitions": 40})
		for version := range int16(13) {
			response := topicDo[*kmsg.MetadataResponse](c, metadataFor(version, false, "orders", "orders"))
			require.Len(t, response.Brokers, 3)
			require.Len(t, response.Topics, 1)
			require.Len(t, response.Topics[0].Partitions, 40)

			leaders := map[int32]bool{}
			for number, partition := range response.Topics[0].Partitions {
				require.EqualValues(t, number, partition.Partition)
				require.Equal(t, version >= 7, partition.LeaderEpoch > 0)
				require.Equal(t, []int32{partition.Leader}, partition.ISR)
				leaders[partition.Leader] = true
			}
			for _, b := range response.Brokers {
				require.True(t, leaders[b.NodeID])
			}
			if version >= 10 {
				require.Equal(t, "test", *response.ClusterID)
				require.True(t, leaders[response.ControllerID])
				require.Equal(t, id, response.Topics[0].TopicID)
			}
		}
		require.Equal(t, "orders", *c.metadataByID(id).Topic)
		require.False(t, c.stored("orders").Marked, "looking at a queue does not change it")
	})

	t.Run("null lists all topics, and so does empty in version 0", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.configure("a", nil)
		c.mustCreate("b", 1)
		require.Equal(t, []string{"b", "a"}, c.names(metadataFor(12, false)))

		empty := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		require.Len(t, c.names(empty), 2)
		empty.Version = 1
		require.Empty(t, c.names(empty))
	})

	t.Run("names that Kafka forbids are hidden", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		for _, name := range []string{"a b", "é", "a\n", ".", "..", strings.Repeat("x", 250)} {
			id := c.configure(name, nil)
			requireTopicCode(t, kerr.InvalidTopicException, c.metadata(name).ErrorCode)
			requireTopicCode(t, kerr.UnknownTopicID, c.metadataByID(id).ErrorCode)
			requireTopicCode(t, kerr.UnknownTopicOrPartition, c.delete(name))
			requireTopicCode(t, kerr.UnknownTopicID, c.deleteByID(id).ErrorCode)
			requireTopicCode(t, kerr.UnknownTopicOrPartition, c.grow(topicGrowing(3, name, 20)))
		}
		requireTopicCode(t, kerr.InvalidTopicException, c.metadata("\xff\x00").ErrorCode)

		longest := strings.Repeat("x", 245) + "._-9"
		c.configure(longest, nil)
		require.Equal(t, []string{longest}, c.names(metadataFor(12, false)))
	})

	t.Run("topics are created if the request, the flag and the role allow it", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		code := func(c topicClient, version int16, create bool, name string) int16 {
			return topicDo[*kmsg.MetadataResponse](c, metadataFor(version, create, name)).Topics[0].ErrorCode
		}
		requireTopicCode(t, nil, code(c, 3, false, "implicit"))
		requireTopicCode(t, nil, code(c.as(auth.RoleWriteOnly), 4, true, "asked"))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, code(c, 4, false, "no"))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, code(c.as(auth.RoleReadOnly), 4, true, "no"))
		c.server.config.AutoCreate = false
		requireTopicCode(t, kerr.UnknownTopicOrPartition, code(c, 4, true, "no"))

		require.Equal(t, []string{"asked", "implicit"}, c.names(metadataFor(12, false)))
		require.True(t, c.stored("asked").Marked)
		require.Equal(t, "0", c.stored("asked").Options.DefaultPartition)
	})

	t.Run("changes on another broker show at once", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		other := newTopicClient(t, topicPlane(t, plane, func(*broker.Config) {}))
		other.sender = c.sender
		id := c.mustCreate("a", 1)
		_, err := c.server.env.Broker.UseTopic(t.Context(), c.sender.tenant, "a", 0)
		require.NoError(t, err)

		requireTopicCode(t, nil, other.grow(topicGrowing(3, "a", 2)))
		require.Len(t, c.metadata("a").Partitions, 2)
		requireTopicCode(t, nil, other.delete("a"))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, c.metadata("a").ErrorCode)
		require.Nil(t, c.metadataByID(id).Topic)
		require.NotEqual(t, id, c.mustCreate("a", 1))
	})

	t.Run("topics beyond the limit of partitions are listed with an error", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		_, err := plane.Env.DB.Pool().Exec(t.Context(), `insert into waggle.queue (tenant, name, options)
			select $1, 'q' || n, '{"keyPartitions": 4096}' from generate_series(10, 59) n`, c.sender.tenant)
		require.NoError(t, err)

		// More than fit in memory at once, unless each is released.
		for range 4 {
			topics := topicDo[*kmsg.MetadataResponse](c, metadataFor(0, false)).Topics
			require.Len(t, topics, 50)
			require.Len(t, topics[47].Partitions, 4096)
			require.Empty(t, topics[48].Partitions)
			requireTopicCode(t, kerr.LeaderNotAvailable, topics[48].ErrorCode)
		}
		require.Len(t, c.metadata("q59").Partitions, 4096)
	})

	t.Run("a request for too many topics closes the connection", func(t *testing.T) {
		request := metadataFor(12, true, make([]string, metadataMaxTopics+1)...)
		require.Nil(t, newTopicClient(t, plane.Env).send(t.Context(), request))
	})
}

func TestAnOutageNeverLooksLikeADeletedTopic(t *testing.T) {
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
	c := newTopicClient(t, featuretest.Open(t, proxy.URL(), nil).Env)
	id := c.mustCreate("a", 1)

	proxy.Blackhole(true)
	defer proxy.Blackhole(false)
	send := func(request kmsg.Request) kmsg.Response {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		return c.send(ctx, request)
	}

	request := metadataFor(12, true, "a", "new")
	request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{TopicID: id})
	response := send(request).(*kmsg.MetadataResponse)
	require.Len(t, response.Brokers, 3)
	require.Len(t, response.Topics, 3)
	for _, topic := range response.Topics {
		requireTopicCode(t, kerr.LeaderNotAvailable, topic.ErrorCode)
	}
	require.Nil(t, send(metadataFor(12, false)), "an empty list would say that all topics are gone")

	deletion := &kmsg.DeleteTopicsRequest{TopicNames: []string{"a"}}
	description := topicDescribing(4, kmsg.ConfigResourceTypeTopic, "a")
	for _, code := range []int16{
		send(topicCreation(7, topicToCreate("b", 1))).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode,
		send(deletion).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode,
		send(topicGrowing(3, "a", 2)).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode,
		send(description).(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode,
	} {
		requireTopicCode(t, kerr.RequestTimedOut, code)
	}
}

func TestTopicsAreKeptApartByTenant(t *testing.T) {
	t.Parallel()
	owner := newTopicClient(t, featuretest.New(t).Env)
	id := owner.mustCreate("a", 1)
	stranger := owner
	stranger.sender.tenant = uuid.New()

	require.Empty(t, stranger.names(metadataFor(12, false)))
	requireTopicCode(t, kerr.UnknownTopicID, stranger.metadataByID(id).ErrorCode)
	requireTopicCode(t, kerr.UnknownTopicID, stranger.deleteByID(id).ErrorCode)
	for _, code := range []int16{
		stranger.metadata("a").ErrorCode,
		stranger.delete("a"),
		stranger.grow(topicGrowing(3, "a", 20)),
		stranger.alter(topicAltering(1, "a", "retention.ms", "1")),
		stranger.describe(topicDescribing(4, kmsg.ConfigResourceTypeTopic, "a")).ErrorCode,
	} {
		requireTopicCode(t, kerr.UnknownTopicOrPartition, code)
	}

	stranger.mustCreate("a", 5)
	require.Len(t, owner.metadata("a").Partitions, 1)
}

func TestTopicRequestsNeedTheirRoles(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	for _, test := range []struct {
		roles                      auth.Roles
		reads, configures, deletes bool
	}{
		{0, false, false, false},
		{auth.RoleReadOnly, true, false, false},
		{auth.RoleWriteOnly, true, false, false},
		{auth.RoleReadWrite, true, true, false},
		{auth.RoleAdmin, true, true, true},
	} {
		admin := newTopicClient(t, plane.Env)
		id := admin.mustCreate("a", 1)
		c := admin.as(test.roles)
		expect := func(allowed bool, refusal error, code int16) {
			t.Helper()
			if allowed {
				refusal = nil
			}
			requireTopicCode(t, refusal, code)
		}

		refusal := kerr.TopicAuthorizationFailed
		require.Equal(t, test.reads, len(c.names(metadataFor(12, false))) == 1)
		expect(test.reads, refusal, c.metadata("a").ErrorCode)
		expect(test.reads, refusal, c.metadataByID(id).ErrorCode)
		expect(test.configures, refusal, c.create(topicToCreate("b", 1)).ErrorCode)
		expect(test.configures, refusal, c.grow(topicGrowing(3, "a", 2)))
		expect(test.configures, refusal, c.alter(topicAltering(1, "a", "retention.ms", "1")))
		describes := test.configures || test.roles == auth.RoleReadOnly
		expect(describes, refusal, c.describe(topicDescribing(4, kmsg.ConfigResourceTypeTopic, "a")).ErrorCode)
		expect(describes, kerr.ClusterAuthorizationFailed,
			c.describe(topicDescribing(4, kmsg.ConfigResourceTypeBroker, "1")).ErrorCode)
		expect(test.deletes, refusal, c.delete("a"))
	}
}
