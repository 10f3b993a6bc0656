package node_test

import (
	"slices"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/ledger/kafkaledger"
	"waggle/internal/testkit/ledger/sqsledger"
)

// standbyKafkaTopic is the topic of the Kafka load.
const standbyKafkaTopic = "records"

// standbyLoad is the audited workloads of every protocol and delivery mode.
type standbyLoad struct {
	cluster *replicatedCluster
	http    *client.Client

	partition *ledger.Workload
	jobs      map[string]*ledger.Jobs
	kafka     *kafkaledger.Load
	sqs       map[string]*sqsledger.Load

	spool     *ledger.SpoolProducer
	stopSpool func()

	// events holds the series that end in the queue "events".
	events             []*ledger.Series
	kv                 *ledger.Series
	stopEvents, stopKV func()
}

func startStandbyLoad(t *testing.T, c *replicatedCluster) *standbyLoad {
	// These workloads audit message IDs, and the ID of a buffered retry is not that of the stored original.
	urls := c.withoutSpool.URLs()
	l := &standbyLoad{cluster: c, http: testkit.NewClient(t, urls...)}
	l.partition = ledger.Start(t, "partitions", urls, 2, 2)
	l.jobs = map[string]*ledger.Jobs{
		"keys":     ledger.StartJobs(t, ledger.JobGroup{Queue: "keys", Delivery: client.PerKey}, urls),
		"messages": ledger.StartJobs(t, ledger.JobGroup{Queue: "messages", Delivery: client.PerMessage}, urls),
	}

	kafka := kafkaledger.Config{
		Topic: standbyKafkaTopic, Interval: 100 * time.Millisecond, Steady: true, Failover: true,
	}
	l.kafka = kafkaledger.Start(t, kafka, c.brokers.KafkaAddresses())
	l.startSQS(t)

	producers, stopSpool := ledger.StartSpoolProducers(t, testkit.Cluster{c.withSpool})
	l.spool, l.stopSpool = producers[0], stopSpool

	l.events = []*ledger.Series{
		webhookSeries("webhook", true, c.withoutSpool[0]),
		webhookSeries("spooled webhook", true, c.withSpool),
		webhookSeries("repeated webhook", false, c.brokers...),
		outboxSeries(t, c.database, "waggle.outbox"),
		outboxSeries(t, c.shopDatabase, "public.outbox"),
		timerSeries(l.http),
	}
	l.kv = kvSeries(l.http)
	l.stopEvents = runSeries(t, l.events...)
	l.stopKV = runSeries(t, l.kv)
	return l
}

func (l *standbyLoad) startSQS(t *testing.T) {
	var clients []*sdk.Client
	for _, url := range l.cluster.brokers.SQSURLs() {
		clients = append(clients, sqstest.NewClient(t, url))
	}

	l.sqs = map[string]*sqsledger.Load{}
	for _, queue := range []sqsledger.Queue{
		{Name: "standard"},
		{Name: "per-queue.fifo", Scope: "queue"},
		{Name: "delayed.fifo", Scope: "messageGroup", Delay: time.Second},
	} {
		l.sqs[queue.Name] = sqsledger.Start(t, clients, queue)
	}
}

func (l *standbyLoad) awaitProgress(t *testing.T) {
	l.partition.AwaitProgress(t)
	l.kafka.AwaitProgress(t)
	for _, jobs := range l.jobs {
		jobs.AwaitProgress(t, 10)
	}
	for _, queue := range l.sqs {
		queue.AwaitProgress(t)
	}
	awaitSeries(t, append(slices.Clone(l.events), l.kv)...)
}

func (l *standbyLoad) awaitSpooling(t *testing.T) {
	before := l.spool.Buffered.Load()
	testkit.Eventually(t, "pushes are spooled", func() bool { return l.spool.Buffered.Load() > before+500 })
}

// audits returns a test for each workload. It requires new progress, ends the workload and checks its history.
func (l *standbyLoad) audits() map[string]func(*testing.T) {
	audits := map[string]func(*testing.T){
		"partition group": func(t *testing.T) {
			l.partition.AwaitProgress(t)
			l.partition.Finish(t, false)
		},
		"Kafka": func(t *testing.T) {
			// The ledger says more about a stuck producer than the wait does.
			t.Run("progress", func(t *testing.T) {
				l.kafka.ResumeGroup(t)
				l.kafka.AwaitProgress(t)
			})
			l.kafka.Finish(t)
		},
		"spool":  l.auditSpool,
		"KV":     l.auditKV,
		"events": l.auditEvents,
	}
	for queue, jobs := range l.jobs {
		audits["jobs in "+queue] = func(t *testing.T) { l.auditJobs(t, queue, jobs) }
	}
	for name, queue := range l.sqs {
		audits["SQS "+name] = func(t *testing.T) {
			queue.AwaitProgress(t)
			queue.Finish(t)
		}
	}
	return audits
}

func (l *standbyLoad) auditJobs(t *testing.T, queue string, jobs *ledger.Jobs) {
	jobs.AwaitProgress(t, 50)
	jobs.Drain(t)
	testkit.AwaitSQL(t, testkit.ConnectTo(t, l.cluster.database), `not exists (
		select from waggle.open_message m
		join waggle.consumer_group g on g.id = m.group_id
		join waggle.queue q on q.id = g.queue_id
		where q.name = '`+queue+`')`)
	jobs.Audit(t)
}

func (l *standbyLoad) auditSpool(t *testing.T) {
	awaitReplay(t, testkit.Cluster{l.cluster.withSpool})
	l.spool.Audit(t, l.http)
}

func (l *standbyLoad) auditKV(t *testing.T) {
	awaitSeries(t, l.kv)
	l.stopKV()
	require.Empty(t, l.kv.Check(storedInKV(t, l.http)))
}

func (l *standbyLoad) auditEvents(t *testing.T) {
	awaitSeries(t, l.events...)
	l.stopEvents()
	awaitReplay(t, testkit.Cluster{l.cluster.withSpool})
	testkit.AwaitSQL(t, testkit.ConnectTo(t, l.cluster.database), "not exists (select from waggle.outbox)")
	testkit.AwaitSQL(t, testkit.ConnectTo(t, l.cluster.shopDatabase), "not exists (select from public.outbox)")

	stored := storedEvents(t, l.http)
	for _, series := range l.events {
		numbers := stored.of(series.Name)
		t.Logf("%s: %d acknowledged, %d stored", series.Name, series.Acknowledged(), len(numbers))
		broken := series.Check(numbers)
		assert.Empty(t, broken[:min(len(broken), 10)], "%d violations", len(broken))
	}
}
