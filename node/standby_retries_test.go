package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
)

// retryTimeout bounds one attempt. It is longer than the brokers' statement timeouts.
const retryTimeout = 20 * time.Second

// brokerClients reach one broker, and make one attempt for each request.
type brokerClients struct {
	url   string
	http  *client.Client
	sqs   *sdk.Client
	kafka *kgo.Client
}

func newBrokerClients(t *testing.T, m *testkit.Member, kafkaAddress string) brokerClients {
	kafka, err := kgo.NewClient(kgo.SeedBrokers(kafkaAddress), kgo.RequestRetries(0))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)

	return brokerClients{
		url:   m.URL,
		http:  testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Rounds: 1, Timeout: retryTimeout}),
		sqs:   sqstest.NewClient(t, m.SQSURL()),
		kafka: kafka,
	}
}

// retriedRequest is a request that is safe to retry. A random load has few of each kind in flight when the standby is
// cut off, so one of each is prepared before the cut, first sent after it, and retried until it is done.
type retriedRequest struct {
	// send returns nil if the response says that the work is done, by this attempt or an earlier one.
	send func(context.Context, brokerClients) error
	// verify checks that the work was done, and only once.
	verify func(*testing.T)
}

// retryRun is the progress of one retriedRequest.
type retryRun struct {
	retriedRequest
	attempts atomic.Int64
	done     atomic.Bool

	mu sync.Mutex // guards outcomes
	// outcomes describes the attempts. Consecutive equal outcomes are listed once.
	outcomes []string
}

// retries runs every kind of retriedRequest.
type retries struct {
	// brokers has the target of each attempt while the standby is cut off. Later attempts start from the beginning.
	brokers       []brokerClients
	runs          map[string]*retryRun
	primaryKilled atomic.Bool
}

func prepareRetries(t *testing.T, idle, busy *testkit.Member) *retries {
	viaIdle := newBrokerClients(t, idle, busy.KafkaAddress())
	viaBusy := newBrokerClients(t, busy, busy.KafkaAddress())
	// The idle broker gets two retries, because the first attempt may time out behind another request's commit.
	r := &retries{brokers: []brokerClients{viaIdle, viaIdle, viaIdle, viaBusy}, runs: map[string]*retryRun{}}

	for name, prepare := range retriedRequests {
		queue := "retried-" + strings.ReplaceAll(strings.ToLower(name), " ", "-")
		fixture := retryFixture{T: t, brokerClients: r.brokers[0], queue: queue}
		r.runs[name] = &retryRun{retriedRequest: prepare(fixture)}
	}
	return r
}

func (r *retries) start(t *testing.T) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, run := range r.runs {
		running.Go(func() { r.retry(t.Context(), run) })
	}
}

func (r *retries) retry(ctx context.Context, run *retryRun) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		bounded, cancel := context.WithTimeout(ctx, retryTimeout)
		err := run.send(bounded, r.brokers[attempt%len(r.brokers)])
		cancel()

		run.note(err, r.primaryKilled.Load())
		if err == nil {
			return
		}
		testkit.Pace(500 * time.Millisecond)
	}
}

func (r *retryRun) note(err error, primaryKilled bool) {
	outcome := "done"
	if err != nil {
		outcome = err.Error()
	}
	if !primaryKilled {
		outcome = "while the standby was cut off: " + outcome
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.outcomes) == 0 || r.outcomes[len(r.outcomes)-1] != outcome {
		r.outcomes = append(r.outcomes, outcome)
	}
	r.attempts.Add(1)
	r.done.Store(err == nil)
}

func (r *retryRun) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return fmt.Sprintf("%d attempts:\n%s", r.attempts.Load(), strings.Join(r.outcomes, "\n"))
}

// awaitAttempts waits until every request is done or has been retried on each broker.
func (r *retries) awaitAttempts(t *testing.T) {
	for attempts := int64(1); attempts <= int64(len(r.brokers)); attempts++ {
		for name, run := range r.runs {
			testkit.Eventually(t, name+" is retried", func() bool {
				return run.done.Load() || run.attempts.Load() >= attempts
			})
		}
	}
}

func (r *retries) notePrimaryKilled() { r.primaryKilled.Store(true) }

// audits returns a test for each request, to be run after the failover.
func (r *retries) audits() map[string]func(*testing.T) {
	audits := map[string]func(*testing.T){}
	for name, run := range r.runs {
		audits["retried "+name] = func(t *testing.T) { r.audit(t, run) }
	}
	return audits
}

func (r *retries) audit(t *testing.T, run *retryRun) {
	t.Cleanup(func() { t.Log(run) })

	testkit.Eventually(t, "the request is done", run.done.Load)
	run.verify(t)
}
