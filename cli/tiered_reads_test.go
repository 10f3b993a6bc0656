package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/storage/objectstore/dirstore"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/tiered"
	"waggle/pg/pgtest"
)

// tieredQueue is the encrypted queue q. Its partition p has three objects, each with two segments of one message.
type tieredQueue struct {
	testkit.Shell
	database, dir string
	objects       []string
}

var tieredKey = "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("ab", 32)

// newTieredQueue leaves the queue on a broker without a store.
func newTieredQueue(t *testing.T) *tieredQueue {
	t.Parallel()
	q := &tieredQueue{Shell: testkit.Shell{T: t}, database: pgtest.New(t, pgtest.Finalized()).URL, dir: t.TempDir()}
	writer := whyQueue{t, q.start("writer"), "q"}
	writer.configure(`"encryptionEnabled":true`)

	store, err := dirstore.Open(q.dir)
	require.NoError(t, err)
	for i := range 3 {
		writer.push(2*i, 2*i+2)
		q.objects = append(q.objects, tiered.Move(t, q.database, store, "q"))
	}
	return q
}

// start directs the following requests to a new broker.
func (q *tieredQueue) start(name string, settings ...string) *testkit.Member {
	m := testkit.NewMember(q.T, name, q.database, append(settings, tieredKey)...)
	m.Launch(q.T)
	m.AwaitListening(q.T)
	q.URL = m.URL
	return m
}

func (q *tieredQueue) startWithStore() { q.start("reader", "WAGGLE_OBJECT_STORE="+q.dir) }

func (q *tieredQueue) get(status int, path string) string {
	q.Helper()
	got := testkit.Call(q.T, http.MethodGet, q.URL+path, "")
	require.Equal(q.T, status, got.Status, got.Body)
	return got.Body
}

// skip runs the seek that why prints, after checking its explanation.
func (q *tieredQueue) skip(group string, first, last int, object string) {
	q.Helper()
	output := q.Run(0, "", "why q --group "+group)
	const format = "1. object_damaged: partition . is stopped at offsets %d to %d: their object %q"
	require.Regexp(q.T, fmt.Sprintf(format, first, last, object), output)
	q.Run(0, "", regexp.MustCompile("`waggle (seek [^`]+)`").FindStringSubmatch(output)[1])
}

func TestWhyPrintsASeekThatSkipsOnlyUnreadableMessages(t *testing.T) {
	longtest.Require(t)
	q := newTieredQueue(t)
	q.Run(0, "", "seek q --group early --to beginning")
	require.Regexp(t, "1. object_store_unavailable: 6 messages.*--object-store", q.Run(0, "", "why q --group early"))

	require.NoError(t, os.Remove(filepath.Join(q.dir, q.objects[1])))
	damaged := filepath.Join(q.dir, q.objects[2])
	content, err := os.ReadFile(damaged)
	require.NoError(t, err)
	content[3]++
	require.NoError(t, os.WriteFile(damaged, content, 0o600))
	q.startWithStore()

	for _, mode := range []string{"partition", "key", "message"} {
		pop := "/api/v1/pop/queue/q?subscriptionMode=all&batch=10&consumerGroup=" + mode + "&delivery=" + mode
		require.Contains(t, q.get(http.StatusOK, pop+"&autoAck=true"), `"t-1"`)
		q.skip(mode, 2, 3, q.objects[1])
		q.skip(mode, 4, 4, q.objects[2])
		require.Contains(t, q.get(http.StatusOK, pop), `"t-5"`)
	}

	q.get(http.StatusOK, "/api/v1/pop/queue/q?subscriptionMode=all&batch=10&consumerGroup=busy&delivery=message")
	output := q.Run(0, "", "why q --group busy")
	require.Contains(t, output, "stopped at offsets 2 to 3")
	require.NotContains(t, output, "offset:", "offsets 0 and 1 are leased")
	require.Contains(t, q.get(http.StatusOK, "/ui/group?queue=q&group=busy"), "stopped at offsets 2 to 3")

	require.Contains(t, q.Run(2, "", "seek q --to offset:1"), "requires --partition")
	require.Contains(t, q.Run(2, "", "seek q --partition p --to offset:-1"), "0 or more")
	require.Contains(t, q.Run(1, "", "tail q --all"), "WG0962")
}

func TestTieredMessagesAreShownOrExplained(t *testing.T) {
	longtest.Require(t)
	q := newTieredQueue(t)
	storeless := *q
	q.startWithStore()
	var popped struct {
		Messages []struct{ PartitionID string }
	}
	pop := "/api/v1/pop/queue/q?subscriptionMode=all&batch=10&consumerGroup=g&delivery=message"
	require.NoError(t, json.Unmarshal([]byte(q.get(http.StatusOK, pop)), &popped))
	partition := popped.Messages[0].PartitionID

	for path, statusWithout := range map[string]int{
		"/api/v1/messages?queue=q":                    http.StatusOK,
		"/api/v1/resources/messages?queue=q":          http.StatusOK,
		"/api/v1/messages/" + partition + "/t-3":      http.StatusServiceUnavailable,
		"/ui/messages?queue=q":                        http.StatusOK,
		"/ui/group?queue=q&group=g":                   http.StatusOK,
		"/ui/message?id=t-3&partitionId=" + partition: http.StatusServiceUnavailable,
	} {
		require.Contains(t, q.get(http.StatusOK, path), "t-3", path)
		require.Contains(t, storeless.get(statusWithout, path), "WG0961", path)
	}

	require.Contains(t, q.Run(0, "", "group messages g --queue q"), "t-3")
	require.Contains(t, storeless.Run(0, "", "group messages g --queue q"), "WG0961")
	require.Regexp(t, `g +6 `, q.Run(0, "", "queue versions q"))
	require.Contains(t, storeless.Run(1, "", "queue versions q"), "WG0961")
}

func TestCopyReadsATieredQueueWithoutSkipping(t *testing.T) {
	longtest.Require(t)
	q := newTieredQueue(t)
	q.startWithStore()
	target := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, tieredKey)[0]
	command := "copy --all --from " + q.URL + " --to " + target.URL

	object := filepath.Join(q.dir, q.objects[1])
	require.NoError(t, os.Rename(object, object+".away"))
	require.Contains(t, q.Run(1, "", command), "WG0962")

	require.NoError(t, os.Rename(object+".away", object))
	output := q.Run(0, "", command)
	require.Regexp(t, `q +4 +6 `, output)
	require.Contains(t, output, "the target keeps all of it in PostgreSQL")
}

func TestTheSeekOfWhyMovesARunningKafkaGroup(t *testing.T) {
	longtest.Require(t)
	q := newTieredQueue(t)
	testkit.RunSQL(t, testkit.ConnectTo(t, q.database), "update waggle.partition set name = '0' where name = 'p'")
	require.NoError(t, os.Remove(filepath.Join(q.dir, q.objects[1])))
	m := testkit.StartKafkaCluster(t, q.database, 1, tieredKey, "WAGGLE_OBJECT_STORE="+q.dir)[0]
	q.URL = m.URL

	consumer, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddress()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("q"))
	require.NoError(t, err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	receiveTwo := func() (offsets []int64) {
		for len(offsets) < 2 && ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
		}
		return offsets
	}

	require.Equal(t, []int64{0, 1}, receiveTwo())
	require.NoError(t, consumer.CommitUncommittedOffsets(ctx))
	q.skip("g", 2, 3, q.objects[1])
	require.Equal(t, []int64{4, 5}, receiveTwo())
}
