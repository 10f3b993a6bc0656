package host_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

const benchmarkTransform = `'{"order": id, "customer": customer, "total": $sum(items.(quantity * price))}'`

// benchmarkEvent has about 1 KiB.
var benchmarkEvent = `{"id":"o1","customer":"c1","items":[` +
	strings.Repeat(`{"sku":"0123456789","name":"a product of the usual kind","quantity":2,"price":1.5},`, 11) +
	`{"quantity":1,"price":1}]}`

// BenchmarkSourceTransform compares an HTTP source that has a transform with one that has none.
func BenchmarkSourceTransform(b *testing.B) {
	const senders = 16
	const file = "sources: {plain: {type: http, queue: a}, transformed: {type: http, queue: b, transform: %s}}"
	database := testkit.DurableDatabase(b).URL
	url := testkit.StartCluster(b, database, 1, testkit.ConnectorsFile(b, file, benchmarkTransform)).URLs()[0]
	sender := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}
	defer sender.CloseIdleConnections()

	rateOf := func(source string) float64 {
		return testkit.CallsPerSecond(b, senders, func(int) error {
			request, err := http.NewRequest(http.MethodPost, url+"/inbox/"+source, strings.NewReader(benchmarkEvent))
			if err != nil {
				return err
			}
			request.Header.Set("Idempotency-Key", uuid.NewString())

			response, err := sender.Do(request)
			if err != nil {
				return err
			}
			_, err = io.Copy(io.Discard, response.Body)
			if response.StatusCode != http.StatusAccepted {
				err = fmt.Errorf("status %d", response.StatusCode)
			}
			return errors.Join(err, response.Body.Close())
		})
	}

	for b.Loop() {
		plain, transformed := rateOf("plain"), rateOf("transformed")
		b.ReportMetric(transformed, "messages/s")
		b.ReportMetric(transformed/plain, "of-plain")
	}
}

// BenchmarkDestinationTransform does the same for an HTTP destination.
func BenchmarkDestinationTransform(b *testing.B) {
	const batches, batch = 5, 1000
	const file = "destinations: {plain: {type: http, queue: plain, baseUrl: %q}, " +
		"transformed: {type: http, queue: transformed, baseUrl: %[1]q, transform: %s}}"
	var received atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	b.Cleanup(receiver.Close)
	database := testkit.DurableDatabase(b).URL
	cluster := testkit.StartCluster(b, database, 1, testkit.ConnectorsFile(b, file, receiver.URL, benchmarkTransform))
	c := testkit.NewClient(b, cluster.URLs()...)

	rateOf := func(queue string) float64 {
		received.Store(0)
		began := time.Now()
		for range batches {
			items := make([]client.Item, batch)
			for i := range items {
				items[i] = client.Item{Queue: queue, Key: fmt.Sprint(i), Payload: []byte(benchmarkEvent)}
			}
			_, err := c.Push(b.Context(), items)
			require.NoError(b, err)
		}

		isDone := func() bool { return received.Load() >= batches*batch }
		require.Eventually(b, isDone, 5*time.Minute, 10*time.Millisecond)
		return batches * batch / time.Since(began).Seconds()
	}

	rateOf("plain") // waits for the destinations to start
	for b.Loop() {
		plain, transformed := rateOf("plain"), rateOf("transformed")
		b.ReportMetric(transformed, "messages/s")
		b.ReportMetric(transformed/plain, "of-plain")
	}
}
