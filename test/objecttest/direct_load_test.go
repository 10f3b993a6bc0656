package objecttest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

const (
	streamPartitions = 16
	messageSize      = 1000
	// fullLoad is the number of concurrent pushes that keep 8 MB in flight.
	fullLoad = 80

	warmUp, window = 1500 * time.Millisecond, 3 * time.Second

	directUploads  = "waggle_direct_uploads_total"
	directFallback = "waggle_direct_fallback"
	objectBytes    = `waggle_broker_direct_bytes_total{place="object"}`
	inlineBytes    = `waggle_broker_direct_bytes_total{place="database"}`

	storedMessages = "select coalesce(sum(count), 0)::bigint from waggle.segment"
)

// layout describes a cluster under measurement.
type layout struct {
	storage string
	brokers int
	// databaseLink and bucketLink are each broker's limits in bytes per second, or zero.
	databaseLink, bucketLink int
}

// cluster has a new database with one queue, and a mock bucket.
type cluster struct {
	*site
	b       *testing.B
	server  *pgtest.Server
	brokers []*broker
	buckets []*remoteBucket
	client  *http.Client
}

func newDurableServer(b *testing.B) *pgtest.Server {
	return pgtest.NewServer(b, map[string]string{
		"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on",
		"shared_buffers": "256MB", "max_wal_size": "4GB",
	})
}

func newCluster(b *testing.B, server *pgtest.Server, l layout) *cluster {
	b.ReportMetric(0, "ns/op")
	fake := s3test.NewFake(b)
	c := &cluster{site: newSite(b, fake.URL, pgtest.On(server)), b: b, server: server}
	c.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 10 * fullLoad, DisableCompression: true}}
	b.Cleanup(c.client.CloseIdleConnections)

	var members testkit.Cluster
	for range l.brokers {
		database := c.database.URL
		if l.databaseLink > 0 {
			database = limitDatabase(b, database, l.databaseLink)
		}
		bucket := newRemoteBucket(b, fake, l.bucketLink)
		file := c.writeFile(strings.Replace(c.keys, c.proxy.URL, bucket.url, 1))
		started := c.start("WAGGLE_OBJECT_STORE="+file, "WAGGLE_DATABASE_URL="+database)
		b.Cleanup(started.Kill) // draining a limited link would take seconds

		c.brokers = append(c.brokers, started)
		c.buckets = append(c.buckets, bucket)
		members = append(members, started.Member)
	}
	members.AwaitMesh(b)

	c.configure("storage="+l.storage, "keyPartitions="+strconv.Itoa(streamPartitions))
	if l.storage == "direct" {
		c.awaitUploads(c.brokers...)
	}
	return c
}

// total adds up a metric of all brokers.
func (c *cluster) total(series string) (sum float64) {
	for _, b := range c.brokers {
		sum += max(b.Metric(c.b, series), 0)
	}
	return sum
}

// load writes to the queue through the brokers, as fast as they allow, until stop is called.
type load func(c *cluster, brokers ...*broker) (stop func())

// httpLoad keeps that many pushes in flight on each broker. Every broker writes to every partition.
func httpLoad(pushes int) load {
	return func(c *cluster, brokers ...*broker) func() {
		ctx, cancel := context.WithCancel(c.b.Context())
		var running sync.WaitGroup
		var failed atomic.Int64
		for i := range pushes * len(brokers) {
			body := encodePush(c.b, strconv.Itoa(i%streamPartitions))
			url := brokers[i/pushes].URL + "/api/v1/push"
			running.Go(func() {
				for ctx.Err() == nil {
					if c.call(ctx, http.MethodPost, url, body) != http.StatusCreated && ctx.Err() == nil {
						failed.Add(1)
						testkit.BackOff(ctx)
					}
				}
			})
		}

		return func() {
			cancel()
			running.Wait()
			if failed.Load() > 0 {
				c.b.ReportMetric(float64(failed.Load()), "failed-pushes")
			}
		}
	}
}

// encodePush returns a request with random bytes. It has no transaction IDs, so it can be sent many times.
func encodePush(t testing.TB, partition string) []byte {
	type item struct {
		Queue     string `json:"queue"`
		Partition string `json:"partition"`
		Payload   []byte `json:"payloadBase64"`
	}

	items := make([]item, pushBatch)
	for i := range items {
		items[i] = item{Queue: queue, Partition: partition, Payload: make([]byte, messageSize)}
		_, _ = rand.Read(items[i].Payload) // it never fails
	}
	body, err := json.Marshal(map[string][]item{"items": items})
	require.NoError(t, err)
	return body
}

// call discards the response and returns its status, or zero if there is none.
func (c *cluster) call(ctx context.Context, method, url string, body []byte) int {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return 0
	}
	response, err := c.client.Do(request)
	if err != nil {
		return 0
	}
	defer func() { _ = response.Body.Close() }()

	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// kafkaLoad runs Kafka's producer tool. Its own payloads compress by two fifths and it reads only text, so it gets a
// file of random 7-bit characters.
func kafkaLoad(settings ...string) load {
	return func(c *cluster, brokers ...*broker) func() {
		var addresses []string
		for _, b := range brokers {
			addresses = append(addresses, b.KafkaAddress())
		}
		kafkatest.AwaitLeaders(c.b, addresses...)

		lines := make([]byte, 8000*(messageSize+1))
		_, _ = rand.Read(lines) // it never fails
		for i := range lines {
			lines[i] &= 0x7f
			if i%(messageSize+1) == messageSize {
				lines[i] = '\n'
			} else if lines[i] == '\n' {
				lines[i] = ' '
			}
		}

		tool := javatest.Program{Module: javatest.KafkaModule, Class: "org.apache.kafka.tools.ProducerPerformance"}
		return tool.Start(c.b, "--bootstrap-server", addresses[0], "--topic", queue,
			"--num-records", "100000000", "--throughput", "-1", "--payload-file", c.writeFile(string(lines)),
			"--command-config", javatest.Properties(c.b, settings...)).Kill
	}
}

func together(loads ...load) load {
	return func(c *cluster, brokers ...*broker) func() {
		var stops []func()
		for _, start := range loads {
			stops = append(stops, start(c, brokers...))
		}

		return func() {
			for _, stop := range stops {
				stop()
			}
		}
	}
}

// counters are a cluster's totals at one moment.
type counters struct {
	at                               time.Time
	messages, postgresCPU, brokerCPU float64
	uploads, gets, uploaded, inline  float64
}

// atNextCommit waits for a commit, because one flush can take seconds on a limited link.
func (c *cluster) atNextCommit() counters {
	var now counters
	earlier := float64(c.number(storedMessages))
	testkit.EventuallyEvery(c.b, 10*time.Millisecond, "a push commits", func() bool {
		now.at = time.Now()
		now.messages = float64(c.number(storedMessages))
		return now.messages > earlier
	})

	now.postgresCPU = c.server.CPUTime(int(c.conn.PgConn().PID())).Seconds()
	now.brokerCPU = c.total("process_cpu_seconds_total")
	for _, bucket := range c.buckets {
		now.gets += float64(bucket.gets.Load())
	}
	now.uploads = c.total(directUploads)
	now.uploaded = c.total(objectBytes)
	now.inline = c.total(inlineBytes)
	return now
}

// measure reports a load's steady state. It returns the messages per second, and PostgreSQL's µs for each.
func (c *cluster) measure(start load) (rate, postgresCPU float64) {
	stop := start(c, c.brokers...)
	defer stop()
	c.atNextCommit()
	testkit.Pace(warmUp)
	first := c.atNextCommit()
	testkit.Pace(time.Duration(scaled(int(window))))
	last := c.atNextCommit()

	messages := last.messages - first.messages
	rate = messages / last.at.Sub(first.at).Seconds()
	postgresCPU = 1e6 * (last.postgresCPU - first.postgresCPU) / messages
	c.b.ReportMetric(rate, "msg/s")
	c.b.ReportMetric(postgresCPU, "postgres-µs/msg")
	c.b.ReportMetric(1e6*(last.brokerCPU-first.brokerCPU)/messages, "broker-µs/msg")

	uploaded := last.uploaded - first.uploaded
	inline := last.inline - first.inline
	if uploaded+inline > 0 {
		c.b.ReportMetric(100*inline/(uploaded+inline), "%-inline")
		c.b.ReportMetric(c.total("waggle_direct_fallbacks_total"), "fallbacks")
	}
	if uploaded > 0 {
		c.b.ReportMetric((last.uploads-first.uploads)/uploaded*(1<<30), "uploads/GiB")
		c.b.ReportMetric((last.gets-first.gets)/uploaded*(1<<30), "GETs/GiB")
	}
	return rate, postgresCPU
}

// drain pops until the group has received nothing for half a second.
func (c *cluster) drain(from *broker, group string) {
	url := from.URL + "/api/v1/pop/queue/" + queue +
		"?subscriptionMode=all&autoAck=true&batch=1000&wait=true&timeout=500&consumerGroup=" + group
	status := http.StatusOK
	for status == http.StatusOK {
		status = c.call(c.b.Context(), http.MethodGet, url, nil)
	}
	if status != http.StatusNoContent {
		c.b.Errorf("a pop of the group %s got status %d", group, status)
	}
}

// awaitUploads returns when each broker has committed a direct upload, to a queue that is there only for this.
func (s *site) awaitUploads(brokers ...*broker) {
	s.t.Helper()
	s.run("queue", "configure", "probe", "storage=direct")
	for _, b := range brokers {
		earlier := max(b.Metric(s.t, objectBytes), 0)
		s.await(b.Name+" uploads", func() bool {
			_, err := b.Push(s.t.Context(), batchOf("probe", "a", 300))
			return err == nil && b.Metric(s.t, objectBytes) > earlier
		})
	}
	s.run("queue", "purge", "probe")
}
