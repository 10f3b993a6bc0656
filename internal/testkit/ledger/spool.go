package ledger

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// SpoolProducer pushes numbered messages to its own partition through one broker. It never retries, and the queue does
// not deduplicate, so a message that is stored twice is the spool's fault.
type SpoolProducer struct {
	url, partition string
	acknowledged   map[int]string // message IDs by number
	Buffered       atomic.Int64
	queued         atomic.Bool // set when a message has reached the database directly
}

// StartSpoolProducers starts one producer per broker on the queue "q". stop waits until they have ended.
func StartSpoolProducers(t *testing.T, c testkit.Cluster) (producers []*SpoolProducer, stop func()) {
	require.Equal(
		t,
		http.StatusOK,
		testkit.Call(
			t,
			http.MethodPost,
			c[0].URL+"/api/v1/configure",
			`{"queue":"q","options":{"dedupWindowSeconds":0}}`,
		).Status,
	)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, m := range c {
		p := &SpoolProducer{url: m.URL, partition: m.Name, acknowledged: map[int]string{}}
		producers = append(producers, p)
		running.Go(func() { p.run(ctx) })
	}
	return producers, func() { cancel(); running.Wait() }
}

// AwaitQueued waits until every producer has stored a message without the spool.
func AwaitQueued(t testing.TB, producers []*SpoolProducer) {
	t.Helper()
	for _, p := range producers {
		testkit.Eventually(t, p.partition+" has stored a message", p.queued.Load)
	}
}

func (p *SpoolProducer) run(ctx context.Context) {
	const batch = 50
	for first := 0; ctx.Err() == nil; first += batch {
		items := make([]string, batch)
		for i := range items {
			items[i] = fmt.Sprintf(`{"queue":"q","partition":%q,"payload":%d}`, p.partition, first+i)
		}
		got, _ := testkit.TryCall(
			ctx,
			http.MethodPost,
			p.url+"/api/v1/push",
			`{"items":[`+strings.Join(items, ",")+`]}`,
		)
		var results []client.PushResult
		_ = json.Unmarshal([]byte(got.Body), &results) // without results, nothing is acknowledged
		for i, r := range results {
			if r.Status != client.Failed {
				p.acknowledged[first+i] = r.MessageID
			}
			if r.Status == client.Queued {
				p.queued.Store(true)
			}
			if r.Status == client.Buffered {
				p.Buffered.Add(1)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Audit consumes the producer's partition. Every acknowledged message must arrive once, in order and with its ID.
func (p *SpoolProducer) Audit(t *testing.T, c *client.Client) {
	t.Logf("%s: %d acknowledged, %d of them buffered", p.partition, len(p.acknowledged), p.Buffered.Load())
	for last := -1; ; {
		got, err := c.Pop(
			t.Context(),
			client.PopRequest{Queue: "q", Partition: p.partition, Batch: 10000, AutoAck: true},
		)
		require.NoError(t, err)
		if got == nil || len(got.Messages) == 0 {
			break
		}
		for _, m := range got.Messages {
			number, _ := strconv.Atoi(string(m.Data))
			if id, known := p.acknowledged[number]; number <= last || known && id != m.ID {
				t.Fatalf(
					"%s: message %d follows %d with ID %s, acknowledged as %s",
					p.partition,
					number,
					last,
					m.ID,
					id,
				)
			}
			delete(p.acknowledged, number)
			last = number
		}
	}
	require.Zero(t, len(p.acknowledged), "acknowledged messages lost")
}
