package javatest_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

const distinctWords = 20

func TestStreamsCountsExactlyOnceThroughKills(t *testing.T) {
	cluster := javatest.StartCluster(t)
	cluster.CreateTopic(t, "words", 4)
	cluster.CreateTopic(t, "counts", 4)
	// A killed instance is replaced before its transaction times out, which takes 10 seconds.
	shortSession := []string{"-Dsession.timeout.ms=6000"}
	wordCount := javatest.Program{Module: javatest.KafkaModule, Class: "WordCount", Options: shortSession}
	firstState := t.TempDir()
	first := wordCount.Start(t, cluster.Bootstrap(), firstState)
	second := wordCount.Start(t, cluster.Bootstrap(), t.TempDir())
	feed := startWordFeed(t, cluster)
	feed.awaitCounted(t, first, second)

	t.Log("an instance is killed, and the other takes over")
	first.Kill()
	feed.awaitCounted(t, second)

	t.Log("a broker is killed")
	cluster.Brokers[0].Kill()
	feed.awaitCounted(t, second)
	cluster.Brokers[0].Restart(t)

	t.Log("the last instance and a broker are killed; one instance starts with stale state, and one with none")
	second.Kill()
	crashBroker(t, cluster, 1)
	first = wordCount.Start(t, cluster.Bootstrap(), firstState)
	second = wordCount.Start(t, cluster.Bootstrap(), t.TempDir())
	feed.awaitCounted(t, first, second)

	t.Log("both stop, and one resumes from its checkpoint")
	second.Finish(t)
	first.Finish(t)
	first = wordCount.Start(t, cluster.Bootstrap(), firstState)
	feed.awaitCounted(t, first)

	total := feed.stop(t)
	cluster.Read(t, "counts", total)
	first.Finish(t)
	requireExactCounts(t, cluster.Read(t, "counts", total), total)
	require.Equal(t, 2*total, observe(t, cluster).committed("word-count"), "input and repartition offsets")

	t.Log("the reset tool rewinds the input and deletes the internal topics")
	tools := commandLine{t, cluster.Endpoint}
	tools.run("StreamsResetter --application-id word-count --input-topics words --force")
	require.Equal(t, "counts words", tools.run("TopicCommand --list"))
	require.Zero(t, observe(t, cluster).committed("word-count"))
}

func TestStreamsCountsExactlyOnceThroughADatabaseOutage(t *testing.T) {
	javatest.Require(t)
	server := pgtest.NewServer(t, nil)
	cluster := javatest.StartClusterOn(t, pgtest.New(t, pgtest.On(server), pgtest.Finalized()).URL)
	cluster.CreateTopic(t, "words", 4)
	cluster.CreateTopic(t, "counts", 4)
	wordCount := javatest.Program{Module: javatest.KafkaModule, Class: "WordCount"}
	instance := wordCount.Start(t, cluster.Bootstrap(), t.TempDir())
	feed := startWordFeed(t, cluster)
	feed.awaitCounted(t, instance)

	interruptDatabase(server)
	feed.awaitCounted(t, instance)

	total := feed.stop(t)
	cluster.Read(t, "counts", total)
	instance.Finish(t)
	requireExactCounts(t, cluster.Read(t, "counts", total), total)
}

// requireExactCounts checks that each word's counts are 1, 2, 3 and so on, and that its nth input caused count n.
func requireExactCounts(t *testing.T, records []*kgo.Record, total int) {
	counts := map[string]int{}
	for _, record := range records {
		word := string(record.Key)
		counts[word]++
		expected := strconv.Itoa(counts[word])
		require.Equal(t, expected, string(record.Value), "the count of %s", word)
		require.Equal(t, expected, string(record.Headers[0].Value), "the input of %s", word)
	}
	require.Equal(t, total, len(records))
	t.Logf("audited %d counts", total)
}

// wordFeed keeps producing rounds with each word once. A header, which Streams passes on, has the round's number.
type wordFeed struct {
	cluster  *javatest.Cluster
	sent     atomic.Int64
	stopping atomic.Bool
	running  errgroup.Group
}

func startWordFeed(t *testing.T, cluster *javatest.Cluster) *wordFeed {
	feed := &wordFeed{cluster: cluster}
	producer := cluster.Client(t, kgo.DefaultProduceTopic("words"))
	feed.running.Go(func() error { return feed.produce(t.Context(), producer) })
	t.Cleanup(func() {
		producer.Close()
		_ = feed.running.Wait() // stop reports the error
	})
	return feed
}

func (f *wordFeed) produce(ctx context.Context, producer *kgo.Client) error {
	for round := 1; !f.stopping.Load(); round++ {
		records := make([]*kgo.Record, distinctWords)
		for i := range records {
			records[i] = kgo.KeyStringRecord(strconv.Itoa(i), fmt.Sprintf("word-%d", i))
			records[i].Headers = []kgo.RecordHeader{{Key: "round", Value: []byte(strconv.Itoa(round))}}
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}

		f.sent.Add(distinctWords)
		testkit.Pause(20*time.Millisecond, 80*time.Millisecond)
	}
	return nil
}

// awaitCounted waits until each instance is counting, and counts of new words are committed.
func (f *wordFeed) awaitCounted(t *testing.T, instances ...*javatest.Process) {
	t.Helper()
	for _, instance := range instances {
		counted := func() int { return strings.Count(instance.Output.String(), "counted") }
		before := counted()
		instance.Until(t, "it counts more words", func() bool { return counted() > before })
	}

	// Some partitions alone can reach any total, so each word must reach a new round.
	goal := int(f.sent.Load())/distinctWords + 10
	reader := f.cluster.Client(t, kgo.ConsumeTopics("counts"))
	defer reader.Close()

	reached := map[string]bool{}
	instances[0].Until(t, "every word has a new count", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, record := range reader.PollFetches(ctx).Records() {
			if string(record.Value) == strconv.Itoa(goal) {
				reached[string(record.Key)] = true
			}
		}
		return len(reached) == distinctWords
	})
	testkit.Pause(0, 200*time.Millisecond)
}

// stop returns the number of words sent.
func (f *wordFeed) stop(t *testing.T) int {
	f.stopping.Store(true)
	require.NoError(t, f.running.Wait())
	return int(f.sent.Load())
}
