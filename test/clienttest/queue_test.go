package clienttest_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

const (
	group = Group
	// shortLeaseMs is for scenarios that wait for an expiry. It leaves a busy machine time to renew.
	shortLeaseMs = 3_000
	// longLeaseMs is longer than any wait of a test, so an expiry cannot hide a job that was not handed back.
	longLeaseMs = 600_000
	// watchTime is how long a test looks for something that must not happen.
	watchTime = 1500 * time.Millisecond
	// pollInterval keeps a test's questions from loading the brokers.
	pollInterval = 20 * time.Millisecond
)

var blocking = Run{Block: true}

func startBrokers(t testing.TB, count int, settings ...string) testkit.Cluster {
	t.Helper()
	return testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, count, settings...)
}

// queue is a subject's own queue, as the test sees it through the Go client.
type queue struct {
	t       testing.TB
	subject *subject
	name    string
	// urls are those that programs get.
	urls   []string
	client *client.Client
}

func newQueue(t testing.TB, s *subject, brokers testkit.Cluster) *queue {
	urls := brokers.URLs()
	return &queue{t: t, subject: s, name: s.name, urls: urls, client: testkit.NewClient(t, urls...)}
}

// eachQueue runs a test for all subjects, on shared brokers.
func eachQueue(t *testing.T, brokers testkit.Cluster, test func(t *testing.T, q *queue)) {
	eachSubject(t, func(t *testing.T, s *subject) { test(t, newQueue(t, s, brokers)) })
}

// sibling returns another queue on the same brokers.
func (q *queue) sibling(suffix string) *queue {
	other := *q
	other.name += "." + suffix
	return &other
}

// through returns the same queue for programs that connect to a proxy.
func (q *queue) through(p *proxy) *queue {
	other := *q
	other.urls = []string{p.url}
	return &other
}

func (q *queue) options(worker *Worker) Options {
	if worker != nil {
		worker.Group = group
	}
	return Options{URLs: q.urls, Queue: q.name, Worker: worker}
}

func (q *queue) startWorker(worker Worker) *process { return q.subject.start(q.t, q.options(&worker)) }

func (q *queue) startProducer() *process { return q.subject.start(q.t, q.options(nil)) }

// job is a message whose payload is a plan.
type job struct {
	id, key string
	plan    Plan
	headers map[string]string
}

func newJob(id, key string, runs ...Run) job { return job{id: id, key: key, plan: Plan{Runs: runs}} }

// backlog returns perKey jobs for each of the keys k0, k1 and so on, and their IDs in order by key.
func backlog(keys, perKey int, plan Plan) (jobs []job, ids map[string][]string) {
	ids = map[string][]string{}
	for n := range perKey {
		for k := range keys {
			j := job{id: fmt.Sprintf("k%d-%d", k, n), key: fmt.Sprintf("k%d", k), plan: plan}
			jobs = append(jobs, j)
			ids[j.key] = append(ids[j.key], j.id)
		}
	}
	return jobs, ids
}

func (q *queue) push(jobs ...job) {
	q.t.Helper()
	items := make([]client.Item, len(jobs))
	for i, j := range jobs {
		payload, err := json.Marshal(j.plan)
		require.NoError(q.t, err)
		items[i] = client.Item{TransactionID: j.id, Key: j.key, Headers: j.headers, Payload: payload}
	}
	require.NoError(q.t, client.NewStream[Plan](q.client, q.name).SendItems(q.t.Context(), items...))
}

func (q *queue) setRetryLimit(limit int) {
	q.t.Helper()
	q.configure(map[string]any{"retryLimit": limit})
}

func (q *queue) configure(options map[string]any) {
	q.t.Helper()
	configuration := client.Configuration{Queue: q.name, Options: options}
	_, err := q.client.Configure(q.t.Context(), configuration)
	require.NoError(q.t, err)
}

// status returns the state of the group. Its Pending includes the leased jobs.
func (q *queue) status() *client.Delivery {
	q.t.Helper()
	status, err := q.client.Delivery(q.t.Context(), client.DeliveryQuery{Queue: q.name, Group: group})
	require.NoError(q.t, err)
	return status
}

// awaitSettled waits until the group has no unfinished job.
func (q *queue) awaitSettled() {
	q.t.Helper()
	eventually(q.t, "all jobs are settled", func() bool { return q.status().Pending == 0 })
}

// awaitCompleted is awaitSettled, and checks that no job was dead-lettered.
func (q *queue) awaitCompleted() {
	q.t.Helper()
	q.awaitSettled()
	require.Empty(q.t, q.deadLetters())
}

func (q *queue) open() *client.OpenMessagePage {
	q.t.Helper()
	query := client.OpenMessageQuery{Queue: q.name, Group: group, Limit: 1000}
	page, err := q.client.Admin().OpenMessages(q.t.Context(), query)
	require.NoError(q.t, err)
	return page
}

// openJob returns a job that must not be settled.
func (q *queue) openJob(id string) client.OpenMessage {
	q.t.Helper()
	for _, m := range q.open().Messages {
		if m.TransactionID == id {
			return m
		}
	}
	q.t.Fatalf("job %s is not open", id)
	return client.OpenMessage{}
}

// deadLetters returns the errors of the dead letters by transaction ID.
func (q *queue) deadLetters() map[string]string {
	q.t.Helper()
	letters, err := q.client.DeadLetters(q.t.Context(), client.DeadLetterQuery{Queue: q.name})
	require.NoError(q.t, err)

	reasons := map[string]string{}
	for _, letter := range letters {
		reasons[letter.TransactionID] = letter.Error
	}
	return reasons
}

// stored returns the queue's log, each partition in order.
func (q *queue) stored() (records []client.Record) {
	q.t.Helper()
	partitions, _, err := q.client.ChangedPartitions(q.t.Context(), q.name, time.Time{})
	require.NoError(q.t, err)

	for _, partition := range partitions {
		for offset := partition.Start; offset <= partition.Last; {
			page, err := q.client.Fetch(q.t.Context(), q.name, partition.Name, offset)
			require.NoError(q.t, err)
			require.Greater(q.t, page.Next, offset)
			records = append(records, page.Records...)
			offset = page.Next
		}
	}
	return records
}

// eventually is testkit.Eventually at a lower rate.
func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	testkit.EventuallyEvery(t, pollInterval, what, holds)
}

// watch repeats a check for watchTime. A slow machine can make it miss a defect, but not fail.
func watch(check func()) {
	for range testkit.Polls(watchTime, 5*pollInterval) {
		check()
	}
}

// on returns the same queue for use in a subtest.
func (q *queue) on(t testing.TB) *queue {
	other := *q
	other.t = t
	return &other
}

// nowMs returns the time in the form of Event.At.
func nowMs() float64 { return float64(time.Now().UnixMicro()) / 1e3 }
