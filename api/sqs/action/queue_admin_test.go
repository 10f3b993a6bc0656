package action_test

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

func TestNewQueuesFollowTheMapping(t *testing.T) {
	t.Parallel()
	defaults, err := broker.ParseQueueDefaults(`{"keyPartitions":4,"leaseTime":7,"compaction":true}`)
	require.NoError(t, err)
	r := newQueueRig(t, func(c *broker.Config) { c.QueueDefaults = defaults })

	r.create("plain")
	want := map[string]any{
		"keyPartitions": 4.0, "defaultPartition": "0", "leaseTime": 30.0, "retentionEnabled": true,
		"retentionSeconds": 345600.0, "completedRetentionSeconds": 60.0, "sqs": map[string]any{},
	}
	require.Equal(t, want, r.stored("plain"))
	r.requireMode("plain", broker.PerMessage)

	require.NoError(t, r.tryCreate("a.fifo", textMap{"FifoQueue": "true", "DelaySeconds": "5"}))
	want["dedupWindowSeconds"] = 300.0
	want["delayedProcessing"] = 5.0
	require.Equal(t, want, r.stored("a.fifo"))
	r.requireMode("a.fifo", broker.PerKey)

	out, err := r.reader.GetQueueUrl(t.Context(), &sdk.GetQueueUrlInput{QueueName: aws.String("a.fifo")})
	require.NoError(t, err)
	require.Equal(t, r.second.Endpoint+"/000000000000/a.fifo", *out.QueueUrl)
}

func TestCreateQueueRefusesBadNames(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)

	r.refused(protocol.MissingParameter, r.tryCreate("", nil))
	for _, name := range []string{"a.b", "a b", "é", "a\x00", "a.fifo", strings.Repeat("a", 81)} {
		r.refused(protocol.InvalidParameterValue, r.tryCreate(name, nil), name)
	}
	for _, name := range []string{"a", ".fifo", strings.Repeat("a", 76) + ".fifo"} {
		r.refused(protocol.InvalidParameterValue, r.tryCreate(name, textMap{"FifoQueue": "true"}), name)
	}
	require.Empty(t, r.list(""))

	r.create(strings.Repeat("a", 80), strings.Repeat("a", 75)+".fifo")
	require.Len(t, r.list(""), 2)
}

func TestCreateQueueLeavesAnExistingQueueAsItIs(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.configure("history", map[string]any{"leaseTime": 45})
	r.push("history", "p", 3)
	before := r.stored("history")

	r.refused(protocol.QueueNameExists, r.tryCreate("history", textMap{"VisibilityTimeout": "30"}))
	r.refused(protocol.QueueNameExists, r.tryCreate("history", textMap{"MessageRetentionPeriod": "345600"}))
	_, err := r.writer.CreateQueue(t.Context(), &sdk.CreateQueueInput{
		QueueName:  aws.String("history"),
		Attributes: textMap{"VisibilityTimeout": "045", "DelaySeconds": "0", "Policy": ""},
		Tags:       textMap{"team": "a"},
	})
	require.NoError(t, err)

	require.Equal(t, before, r.stored("history"))
	r.requireMode("history", broker.PerMessage)
	require.Len(t, r.lease("history", 3), 3, "the group starts at the oldest message")
}

func TestRacingCreationsAgree(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)

	// Both requests may find no queue. The second to reach the database must then change nothing.
	change := broker.SQSChange{Options: map[string]any{"leaseTime": 1}, Settings: []byte("{}")}
	r.create("late")
	created, err := r.second.Env.Broker.CreateSQSQueue(t.Context(), broker.DefaultTenant, "late", change, broker.PerKey)
	require.NoError(t, err)
	require.False(t, created)
	require.Equal(t, "30", r.attributes("late")["VisibilityTimeout"])

	errs := make([]error, 12)
	var racers sync.WaitGroup
	for i := range errs {
		racers.Go(func() {
			client := []*sdk.Client{r.writer, r.reader}[i%2]
			_, errs[i] = client.CreateQueue(t.Context(), &sdk.CreateQueueInput{
				QueueName: aws.String("q"), Attributes: textMap{"VisibilityTimeout": strconv.Itoa(i % 3)},
			})
		})
	}
	racers.Wait()

	winner := r.attributes("q")["VisibilityTimeout"]
	for i, err := range errs {
		if strconv.Itoa(i%3) == winner {
			require.NoError(t, err)
		} else {
			r.refused(protocol.QueueNameExists, err)
		}
	}
}

func TestCreateQueueObeysTenantQuotas(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]broker.Limits{"queues": {Queues: 1}, "groups": {Groups: 1}} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, func(c *broker.Config) { c.Limits = limits })
			r.create("one", "one")
			r.refused(protocol.OverLimit, r.tryCreate("two", nil))
			require.Equal(t, []string{"one"}, r.list(""))
			r.otherTenant().create("two")

			if limits.Groups > 0 {
				r.configure("http", nil)
				r.refused(protocol.OverLimit, r.tryCreate("http", nil))
			}
		})
	}
}

func TestQueueActionsFindOnlyTheTenantsLiveQueues(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("deleted")
	r.attributes("deleted") // the second broker caches it
	require.NoError(t, r.tryDelete("deleted"))
	r.otherTenant().create("foreign")
	r.configure("dotted.name", nil)

	r.writer = r.reader
	for _, name := range []string{"deleted", "foreign", "dotted.name", "missing"} {
		ctx, url := t.Context(), r.url(name)
		_, tags := r.reader.ListQueueTags(ctx, &sdk.ListQueueTagsInput{QueueUrl: url}) // while the cache is outdated
		_, getURL := r.reader.GetQueueUrl(ctx, &sdk.GetQueueUrlInput{QueueName: &name})
		_, get := r.tryGet(name, "QueueArn")
		_, untag := r.reader.UntagQueue(ctx, &sdk.UntagQueueInput{QueueUrl: url, TagKeys: []string{"a"}})
		_, sources := r.reader.ListDeadLetterSourceQueues(ctx, &sdk.ListDeadLetterSourceQueuesInput{QueueUrl: url})

		for i, err := range []error{
			getURL, get, untag, tags, sources, r.trySet(name, textMap{"DelaySeconds": "1"}),
			r.tryTag(name, textMap{"a": "b"}), r.tryPurge(name), r.tryDelete(name),
		} {
			r.refused(protocol.QueueDoesNotExist, err, name, i)
		}
	}
	require.Empty(t, r.list(""))
	require.Equal(t, []string{"foreign"}, r.otherTenant().list(""))
}

func TestPurgeQueueEmptiesOnlyTheSQSGroup(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q", "spared")
	r.push("q", "a", 4)
	r.push("q", "b", 3)
	r.sendDelayed("q")
	r.sendDelayed("spared")
	r.lease("q", 2)
	r.requireCounts("q", 5, 2, 1)

	// The broker that has cached the leases is not the one that purges.
	_, err := r.reader.PurgeQueue(t.Context(), &sdk.PurgeQueueInput{QueueUrl: r.url("q")})
	require.NoError(t, err)
	r.requireCounts("q", 0, 0, 0)
	r.requireCounts("spared", 0, 0, 1)
	require.Len(t, r.first.Consume(t, broker.DefaultTenant, "q"), 7)

	_, err = r.writer.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: r.url("q"), MessageBody: new("next")})
	require.NoError(t, err)
	require.Equal(t, "next", *r.lease("q", 1)[0].Body)
	r.requireCounts("q", 0, 1, 0)
}

func TestPurgeQueueRegistersTheGroup(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)

	r.configure("empty", nil)
	require.NoError(t, r.tryPurge("empty"))
	r.requireMode("empty", broker.PerMessage)

	r.push("http.fifo", "p", 2)
	require.NoError(t, r.tryPurge("http.fifo"))
	r.requireMode("http.fifo", broker.PerKey)
	r.requireCounts("http.fifo", 0, 0, 0)
}

// peerLog counts the invalidations that a broker sends to its peers.
type peerLog struct{ invalidations atomic.Int64 }

func (*peerLog) Wake(uuid.UUID, string, string)         {}
func (*peerLog) CursorsMoved(uuid.UUID, string, string) {}
func (p *peerLog) Invalidate(uuid.UUID, string, int64)  { p.invalidations.Add(1) }

func TestQueueChangesReachPeers(t *testing.T) {
	t.Parallel()
	peers := &peerLog{}
	r := newQueueRig(t, func(c *broker.Config) { c.Hints = peers })
	r.create("q")
	before := peers.invalidations.Load()

	r.set("q", textMap{"DelaySeconds": "1"})
	require.Equal(t, before+1, peers.invalidations.Load())
}
