package task_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/engine"
	"waggle/engine/enginetest"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/node"
)

func TestKeylessJobsGoToThePartitionsOfTheirTask(t *testing.T) {
	t.Parallel()
	app := newApp(uuid.NewString(), broker.Client())
	plain := task.Remote[json.RawMessage, int](app, "resize", task.Limited(task.Limit{Concurrency: 1}))
	byCustomer := task.Remote[json.RawMessage, int](app, "sync", task.Limited(task.Limit{Rate: 1, By: "customer"}))
	partitionOf := func(of *task.Task[json.RawMessage, int], args string, options ...task.SendOption) string {
		stored := must(of.Submit(t.Context(), json.RawMessage(args), options...)).String()
		var status *client.JobStatus
		testkit.Eventually(t, "the job is in its queue", func() bool {
			status = must(must(of.Restore(stored)).Status(t.Context()))
			return status.State != client.JobDelayed
		})
		return status.Partition
	}

	require.Equal(t, "task:resize", partitionOf(plain, `{}`))
	require.Equal(t, "task:resize", partitionOf(plain, `{}`, task.WithDelay(time.Millisecond)))
	require.NotContains(t, partitionOf(plain, `{}`, task.WithKey("k")), "task")
	for args, partition := range map[string]string{
		`{"customer":"acme"}`:      "task.2:sync",
		`{"customer":"\u00e9<"}`:   "task.10:sync",
		`{"customer":7}`:           "task.57:sync",
		`{"customer": [1, "a"]}`:   "task.32:sync",
		`{"customer":null}`:        "task.52:sync",
		`{"other":{"customer":1}}`: "task.52:sync",
	} {
		require.Equal(t, partition, partitionOf(byCustomer, args), args)
	}
}

func TestAnEncryptingBrokerSaltsThePartitionsOfValues(t *testing.T) {
	t.Parallel()
	c := enginetest.New(t, func(config *engine.Config) {
		config.Configure = func(settings *node.Config) { settings.EncryptionKey = strings.Repeat("a1", 32) }
	}).Client()
	app := newApp("shop", c)
	read := task.Define(app, "read", readPage, task.Limited(task.Limit{Concurrency: 100, By: "customer"}))
	partitionOf := func(job *task.Handle[string]) string { return must(job.Status(t.Context())).Partition }

	first := must(read.Submit(t.Context(), page{"acme"}))
	for range taskinfo.BulkJobs - 1 {
		must(read.Submit(t.Context(), page{"acme"}))
	}
	bulk := must(read.Submit(t.Context(), page{"acme"}))

	salt := must(c.DeclareTaskApp(t.Context(), "shop")).PartitionSalt
	require.NotEmpty(t, salt)
	require.Equal(t, sharedPartition(salt+"acme"), partitionOf(first))
	require.Equal(t, bulkPartition(salt+"acme"), partitionOf(bulk))

	work(t, app)
	require.Equal(t, "acme", resultOf(t, bulk))
}

func sharedPartition(text string) string {
	return fmt.Sprintf("task.%d:read", sha256.Sum256([]byte(text))[0]%64)
}

func bulkPartition(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("task=%x:read", sum[:8])
}

// pushLog is a broker that records the partitions of pushes. Without a salt, declarations meet an outage.
type pushLog struct {
	salt       string
	partitions []string
}

func (l *pushLog) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := http.StatusOK, `{"partitionSalt":"`+l.salt+`"}`
	if r.URL.Path == "/api/v1/push" {
		var push struct{ Items []client.Item }
		if err := json.NewDecoder(r.Body).Decode(&push); err != nil {
			return nil, err
		}
		l.partitions = append(l.partitions, push.Items[0].Partition)
		body = `[{"index":0,"message_id":"m","transaction_id":"t","status":"queued"}]`
	} else if l.salt == "" {
		status = http.StatusServiceUnavailable
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (l *pushLog) app(middleware ...task.SendMiddleware) *task.App {
	config := client.Config{URLs: []string{"http://stub.invalid"}, Rounds: 1, HTTP: &http.Client{Transport: l}}
	return task.NewApp("shop", task.Config{Client: must(client.New(config)), SendMiddleware: middleware})
}

func TestThePartitionComesFromTheSaltAndAllValuesWithTheirDefaults(t *testing.T) {
	t.Parallel()
	type scan struct {
		Customer string  `json:"customer"`
		Region   int     `json:"region,omitempty"`
		Plan     *string `json:"plan,omitempty"`
	}
	log := &pushLog{salt: "5a17"}
	app := log.app()
	read := task.Remote[scan, int](app, "read", task.Limited(
		app.Limit("ocr", onceADay), task.Limit{Rate: 1},
		task.Limit{Rate: 1, By: "region"}, task.Limit{Rate: 1, By: "plan"},
	))

	for range taskinfo.BulkJobs + 1 {
		must(read.Submit(t.Context(), scan{Customer: "acme"}))
	}
	must(read.Submit(t.Context(), scan{Customer: "acme", Region: 2}))

	const omitted = "5a17acme\n0\nnull"
	want := []string{sharedPartition(omitted), bulkPartition(omitted), sharedPartition("5a17acme\n2\nnull")}
	require.Equal(t, want, log.partitions[taskinfo.BulkJobs-1:])
}

func TestARepeatedSendKeepsItsPartition(t *testing.T) {
	t.Parallel()
	log := &pushLog{salt: "5a17"}
	app := log.app(func(ctx context.Context, _ *task.Outgoing, next func(context.Context) error) error {
		return errors.Join(next(ctx), next(ctx))
	})
	read := task.Remote[page, int](app, "read", task.Limited(onceADay))

	for range taskinfo.BulkJobs {
		must(read.Submit(t.Context(), page{"acme"}))
	}
	require.NotContains(t, log.partitions, bulkPartition("5a17acme"))
}

func TestASenderCountsTenThousandValues(t *testing.T) {
	t.Parallel()
	log := &pushLog{salt: "5a17"}
	read := task.Remote[page, int](log.app(), "read", task.Limited(onceADay))
	partitionOf := func(customer string) string {
		must(read.Submit(t.Context(), page{customer}))
		return log.partitions[len(log.partitions)-1]
	}

	for range taskinfo.BulkJobs {
		partitionOf("acme")
	}
	for i := range 9_999 {
		partitionOf(strconv.Itoa(i))
	}
	require.Equal(t, bulkPartition("5a17acme"), partitionOf("acme"))
	partitionOf("one more")
	require.Equal(t, sharedPartition("5a17acme"), partitionOf("acme"))
}

func TestDuringAnOutageTheSaltIsRandom(t *testing.T) {
	t.Parallel()
	send := func() []string {
		log := &pushLog{}
		read := task.Remote[page, int](log.app(), "read", task.Limited(onceADay))
		for i := range 20 {
			must(read.Submit(t.Context(), page{strconv.Itoa(i % 10)}))
		}
		return log.partitions
	}

	first := send()
	require.Equal(t, first[:10], first[10:])
	require.NotEqual(t, first, send())
}
