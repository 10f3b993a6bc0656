package compaction_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/cli/bench"
	"waggle/client"
	"waggle/internal/testkit"
)

var benchmarkMessages = flag.Int("compaction.messages", 1_000_000, "the scale of BenchmarkCompaction")

// compactionBench is one broker on a durable database.
type compactionBench struct {
	*testing.B
	broker *testkit.Member
	client *client.Client
	conn   *pgx.Conn
}

// BenchmarkCompaction reports the share of bytes that is left of 100 messages for each key, how much longer ten times
// as many messages take, and the share of its rate that live100 keeps meanwhile.
func BenchmarkCompaction(b *testing.B) {
	database := testkit.DurableDatabase(b)
	broker := testkit.StartCluster(b, database.URL, 1)[0]
	c := &compactionBench{b, broker, testkit.NewClient(b, broker.URL), testkit.ConnectTo(b, database.URL)}
	messages, keys := *benchmarkMessages, *benchmarkMessages/100

	// With a compacted queue the job runs without a break, so no measurement waits for its schedule.
	configureOver(b, broker, "idle", `{"compaction":true}`)
	c.await(`exists (select from waggle.compaction_index)`)

	for round := 0; b.Loop(); round++ {
		name := func(purpose string) string { return fmt.Sprint(purpose, round) }

		c.fill(name("bytes"), messages, keys)
		before := c.storedBytes(name("bytes"))
		b.ReportMetric(float64(messages)/c.compact(name("bytes")).Seconds(), "messages/s")
		b.ReportMetric(100*c.storedBytes(name("bytes"))/before, "%-left-with-hashes")
		c.await(`not exists (select from waggle.compaction_empty where due_at < now() + interval '1 minute')`)
		b.ReportMetric(100*c.storedBytes(name("bytes"))/before, "%-left")

		c.fill(name("small"), messages*3/10, keys)
		c.fill(name("large"), messages*3, keys)
		small := c.compact(name("small"))
		c.await(`not exists (select from waggle.compaction_empty where due_at < now() + interval '1 minute')`)
		b.ReportMetric(c.compact(name("large")).Seconds()/small.Seconds(), "x-time-for-10x")

		c.fill(name("busy"), messages*3, keys)
		c.await(`not exists (select from waggle.compaction_empty where due_at < now() + interval '1 minute')`)
		b.ReportMetric(c.liveShare(name("busy")), "of-live100")
	}
}

// fill pushes messages of 200 bytes with random keys, 100 to a segment, into a queue that is not compacted yet.
func (c *compactionBench) fill(queue string, messages, keys int) {
	const partitions, batch = 16, 100
	configureOver(c, c.broker, queue, `{"compactionDelaySeconds":0,"dedupWindowSeconds":0}`)

	var pushed atomic.Int64
	var pushing errgroup.Group
	for partition := range partitions {
		pushing.Go(func() error {
			random, items := rand.New(rand.NewPCG(1, uint64(partition))), make([]client.Item, batch)
			for pushed.Add(batch) <= int64(messages) {
				for i := range items {
					key := random.IntN(max(keys/partitions, 1))*partitions + partition
					items[i] = client.Item{
						Queue: queue, Partition: strconv.Itoa(partition), Key: strconv.Itoa(key),
						Payload: randomPayload(random),
					}
				}
				if _, err := c.client.Push(c.Context(), items); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(c, pushing.Wait())

	var stored int
	require.NoError(c, c.conn.QueryRow(c.Context(), `select sum(s.count) `+segmentsOfQueue, queue).Scan(&stored))
	require.Equal(c, messages/batch*batch, stored)
}

// randomPayload returns a JSON string of 200 bytes.
func randomPayload(random *rand.Rand) json.RawMessage {
	payload := make([]byte, 200)
	for i := range payload {
		payload[i] = 'a' + byte(random.Uint32()%26)
	}
	payload[0], payload[len(payload)-1] = '"', '"'
	return payload
}

const segmentsOfQueue = `from waggle.segment s join waggle.partition p on p.id = s.partition_id
	join waggle.queue q on q.id = p.queue_id where q.name = $1`

// storedBytes is the size of the queue's segment rows, with their bodies and ID hashes, and of its key index rows.
func (c *compactionBench) storedBytes(queue string) float64 {
	const query = `select (select sum(64 + octet_length(s.ids) + coalesce(octet_length(s.body), 0)) ` +
		segmentsOfQueue + `) + (
			select coalesce(sum(pg_column_size(k.*)), 0) from waggle.compaction_key k
			join waggle.compaction_index x on x.id = k.index_id join waggle.queue q on q.id = x.queue_id
			where q.name = $1)`
	var bytes float64
	require.NoError(c, c.conn.QueryRow(c.Context(), query, queue).Scan(&bytes))
	return bytes
}

// isListed and isDone are conditions on the progress of a queue's compaction.
func isListed(queue string) string {
	return `exists (select from waggle.compaction_index x join waggle.queue q on q.id = x.queue_id
		where q.name = '` + queue + `' and x.listed)`
}

const isDone = `not exists (select from waggle.compaction_partition where indexed < head)
	and not exists (select from waggle.compaction_removal)`

// compact enables compaction, and returns the time from the job's first step until nothing is left to remove.
func (c *compactionBench) compact(queue string) time.Duration {
	configureOver(c, c.broker, queue, `{"compaction":true}`)
	c.await(isListed(queue))
	began := time.Now()
	c.await(isDone)
	return time.Since(began)
}

// liveShare returns the mean rate of live100 while a queue is compacted, divided by its mean rate with compaction
// disabled in between. A run counts only if compaction lasted until its end.
func (c *compactionBench) liveShare(queue string) float64 {
	quiet, quietRuns := c.live100(), 1.0
	busy, busyRuns := 0.0, 0.0
	for range 3 {
		configureOver(c, c.broker, queue, `{"compaction":true}`)
		c.await(isListed(queue))
		rate := c.live100()
		if c.holds(isDone) {
			break
		}
		busy += rate
		busyRuns++

		configureOver(c, c.broker, queue, `{"compaction":false}`)
		c.await(`not ` + isListed(queue) + ` and ` + isDone)
		quiet += c.live100()
		quietRuns++
	}

	require.NotZero(c, busyRuns, "compaction ended before live100 did: raise -compaction.messages")
	return (busy / busyRuns) / (quiet / quietRuns)
}

func (c *compactionBench) live100() float64 {
	cluster := bench.Cluster{Brokers: []bench.Broker{{Name: c.broker.Name, HTTP: c.broker.URL}}}
	report, err := bench.Run(c.Context(), cluster, bench.Config{
		Rows: []string{"live100"}, Rounds: 1, Side: 2 * time.Second, WarmUp: 300 * time.Millisecond,
		Progress: io.Discard,
	})
	require.NoError(c, err)
	return report.Rows[0].Value
}

func (c *compactionBench) holds(condition string) bool {
	var holds bool
	require.NoError(c, c.conn.QueryRow(c.Context(), "select "+condition).Scan(&holds))
	return holds
}

func (c *compactionBench) await(condition string) {
	for range testkit.Polls(10*time.Minute, 20*time.Millisecond) {
		if c.holds(condition) {
			return
		}
	}
	require.FailNow(c, condition)
}
