package objecttest

import (
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// forEachProducer runs a comparison with each load, on one PostgreSQL server.
func forEachProducer(b *testing.B, compare func(*testing.B, *pgtest.Server, load)) {
	server := newDurableServer(b)
	tuned := kafkaLoad("batch.size=262144", "linger.ms=10")
	b.Run("http", func(b *testing.B) { compare(b, server, httpLoad(fullLoad)) })
	b.Run("kafka-tuned", func(b *testing.B) { compare(b, server, tuned) })
	b.Run("kafka-3-producers", func(b *testing.B) { compare(b, server, together(tuned, tuned, tuned)) })
	b.Run("kafka-defaults", func(b *testing.B) { compare(b, server, kafkaLoad()) })
}

// firstResults holds what the first side of a comparison has measured.
type firstResults map[string]float64

// compare keeps the first value of a name, and reports later ones as ratios to it.
func (f firstResults) compare(b *testing.B, name string, value float64) {
	if first, exists := f[name]; exists {
		b.ReportMetric(value/first, name+"-ratio")
		return
	}
	f[name] = value
}

// BenchmarkDirectCost pushes without a bandwidth limit, consumes, and deletes after a checkpoint. CPU times cover the
// pushes, and the WAL everything. Targets: WAL-ratio at most 0.05, CPU-ratio at most 0.33, at most 1,000 uploads/GiB.
func BenchmarkDirectCost(b *testing.B) {
	const walPosition = "select (pg_current_wal_insert_lsn() - '0/0')::bigint"

	forEachProducer(b, func(b *testing.B, server *pgtest.Server, producer load) {
		first := firstResults{}
		for _, storage := range []string{"database", "direct"} {
			b.Run(storage, func(b *testing.B) {
				c := newCluster(b, server, layout{storage: storage, brokers: 1})
				began := c.number(walPosition)
				rate, cpu := c.measure(producer)
				c.drain(c.brokers[0], "g")
				messages := float64(c.number(storedMessages))
				b.ReportMetric(float64(c.number(walPosition)-began)/messages, "undeleted-WAL-B/msg")

				c.database.Administer(b, "checkpoint")
				c.configure("retentionEnabled=true", "retentionSeconds=1", "dedupWindowSeconds=1")
				c.awaitNone(bodies)
				wal := float64(c.number(walPosition)-began) / messages

				b.ReportMetric(wal, "WAL-B/msg")
				first.compare(b, "WAL", wal)
				first.compare(b, "CPU", cpu)
				first.compare(b, "rate", rate)
			})
		}
	})
}

// BenchmarkDirectLink limits the link to PostgreSQL to 2 MB/s. Target: rate-ratio at least 10.
func BenchmarkDirectLink(b *testing.B) {
	compareRates(b,
		layout{storage: "database", brokers: 1, databaseLink: 2e6},
		layout{storage: "direct", brokers: 1, databaseLink: 2e6})
}

// BenchmarkDirectBrokers gives each broker 5 MB/s to the bucket. Target: rate-ratio at least 2.5, with nothing inline.
func BenchmarkDirectBrokers(b *testing.B) {
	compareRates(b,
		layout{storage: "direct", brokers: 1, bucketLink: 5e6},
		layout{storage: "direct", brokers: 3, bucketLink: 5e6})
}

func compareRates(b *testing.B, layouts ...layout) {
	forEachProducer(b, func(b *testing.B, server *pgtest.Server, producer load) {
		first := firstResults{}
		for _, l := range layouts {
			b.Run(fmt.Sprintf("%s,brokers=%d", l.storage, l.brokers), func(b *testing.B) {
				c := newCluster(b, server, l)
				rate, _ := c.measure(producer)
				first.compare(b, "rate", rate)

				if l.brokers > 1 {
					var busiest float64
					for _, member := range c.brokers {
						busiest = max(busiest, member.Metric(b, objectBytes))
					}
					b.ReportMetric(100*busiest/c.total(objectBytes), "%-on-busiest-broker")
				}
			})
		}
	})
}

// BenchmarkDirectLatency measures the median push of one small message. quiet-ratio compares the queue with an ordinary
// one, in turns. beside-load-ratio compares an ordinary queue beside a full load in each mode. Targets: at most 1.1.
func BenchmarkDirectLatency(b *testing.B) {
	server := newDurableServer(b)
	first := firstResults{}
	for _, storage := range []string{"database", "direct"} {
		b.Run(storage, func(b *testing.B) {
			c := newCluster(b, server, layout{storage: storage, brokers: 1})
			quiet := c.medianPushes(queue, "plain")
			b.ReportMetric(quiet[0], "quiet-ms")
			b.ReportMetric(quiet[0]/quiet[1], "quiet-ratio")

			stop := httpLoad(fullLoad)(c, c.brokers...)
			defer stop()
			testkit.Pace(warmUp)
			beside := c.medianPushes("plain")[0]
			b.ReportMetric(beside, "beside-load-ms")
			first.compare(b, "beside-load", beside)
		})
	}
}

// medianPushes pushes single messages to the queues in turns, and returns each one's median in milliseconds.
func (c *cluster) medianPushes(names ...string) (medians []float64) {
	samples := make([][]float64, len(names))
	for end := time.Now().Add(window); time.Now().Before(end); {
		for i, name := range names {
			items := batchOf(name, "0", 1)
			items[0].Payload = testkit.BenchmarkPayload
			began := time.Now()
			_, err := c.brokers[0].Push(c.b.Context(), items)
			samples[i] = append(samples[i], time.Since(began).Seconds()*1000)
			require.NoError(c.b, err)
		}
	}

	for _, ofQueue := range samples {
		medians = append(medians, median(ofQueue))
	}
	return medians
}

// BenchmarkDirectMemory samples a broker at full load and at ten times as many concurrent pushes.
// Targets: object-MiB and segment-cache-MiB at most 128.
func BenchmarkDirectMemory(b *testing.B) {
	server := newDurableServer(b)
	run := func(name string, l layout, pushes int) {
		b.Run(name, func(b *testing.B) {
			c := newCluster(b, server, l)
			stop := httpLoad(pushes)(c, c.brokers...)
			defer stop()

			var peak peakMemory
			for range testkit.Polls(warmUp+window, 100*time.Millisecond) {
				peak.sample(c.brokers[0])
			}
			b.ReportMetric(peak.objects, "object-MiB")
			b.ReportMetric(peak.segments, "segment-cache-MiB")
			b.ReportMetric(peak.resident, "resident-MiB")
			b.ReportMetric(c.total(objectBytes)/(1<<20), "uploaded-MiB")
			b.ReportMetric(c.total(inlineBytes)/(1<<20), "inline-MiB")
		})
	}

	run("database,10x", layout{storage: "database", brokers: 1}, 10*fullLoad)
	run("direct,1x", layout{storage: "direct", brokers: 1}, fullLoad)
	run("direct,10x", layout{storage: "direct", brokers: 1}, 10*fullLoad)
	run("direct,10x,slow-bucket", layout{storage: "direct", brokers: 1, bucketLink: 5e6}, 10*fullLoad)
}

// BenchmarkDirectReads has two groups of four consumers read all partitions through another broker, during the pushes
// or after them. The backlog exceeds the caches. Target: GETs/object near 1.
func BenchmarkDirectReads(b *testing.B) {
	server := newDurableServer(b)
	for _, when := range []string{"live", "backlog"} {
		b.Run(when, func(b *testing.B) {
			c := newCluster(b, server, layout{storage: "direct", brokers: 2})
			writer, reader := c.brokers[0], c.brokers[1]
			var consumers sync.WaitGroup
			consume := func() {
				for i := range 8 {
					consumers.Go(func() { c.drain(reader, strconv.Itoa(i%2)) })
				}
			}

			stop := httpLoad(fullLoad)(c, writer)
			c.atNextCommit()
			if when == "live" {
				consume()
			}
			c.await("the messages are stored", func() bool { return c.number(storedMessages) >= scaled(400_000) })
			stop()
			consume()
			consumers.Wait()

			objects := float64(c.number("select count(distinct object_id) from waggle.segment"))
			downloaded := reader.Metric(b, "waggle_object_downloaded_bytes_total")
			b.ReportMetric(objects, "objects")
			b.ReportMetric(reader.Metric(b, downloads)/objects, "GETs/object")
			b.ReportMetric(downloaded/writer.Metric(b, "waggle_direct_uploaded_bytes_total"), "downloaded/uploaded")
		})
	}
}
