package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// event is the payload of every message in the queue "events".
type event struct {
	Series string `json:"series"`
	Number int    `json:"number"`
}

func eventPayload(series string, number int) json.RawMessage {
	return fmt.Appendf(nil, `{"series":%q,"number":%d}`, series, number)
}

// runSeries returns the function that ends the writes.
func runSeries(t *testing.T, all ...*ledger.Series) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, series := range all {
		running.Go(func() { series.Run(ctx) })
	}

	return func() {
		cancel()
		running.Wait()
	}
}

// awaitSeries waits until each series has had some more writes acknowledged.
func awaitSeries(t *testing.T, all ...*ledger.Series) {
	var before []int
	for _, series := range all {
		before = append(before, series.Acknowledged())
	}
	for i, series := range all {
		testkit.Eventually(t, series.Name+" is acknowledged", func() bool {
			return series.Acknowledged() > before[i]+3
		})
	}
}

// outboxSeries inserts rows as an application would, on a connection that it reopens after a failure.
func outboxSeries(t *testing.T, url, table string) *ledger.Series {
	var conn *pgx.Conn
	t.Cleanup(func() {
		if conn != nil {
			_ = conn.Close(context.Background())
		}
	})

	return &ledger.Series{Name: table, Ordered: true, Write: func(ctx context.Context, number int) bool {
		var err error
		if conn == nil || conn.IsClosed() {
			conn, err = pgtest.Connect(ctx, url)
		}
		if err == nil {
			insert := "insert into " + table + " (topic, key, payload) values ('events', $1, $2)"
			_, err = conn.Exec(ctx, insert, table, string(eventPayload(table, number)))
		}
		return err == nil
	}}
}

func timerSeries(c *client.Client) *ledger.Series {
	return &ledger.Series{Name: "timer", Write: func(ctx context.Context, number int) bool {
		item := client.Item{Queue: "events", Key: "timer", Payload: eventPayload("timer", number)}
		_, err := c.Timers(ctx, client.TimerAfter(strconv.Itoa(number), 200*time.Millisecond, item))
		return err == nil
	}}
}

// kvSeries stores a key per number, and counts the keys in the same request.
func kvSeries(c *client.Client) *ledger.Series {
	return &ledger.Series{Name: "kv", Write: func(ctx context.Context, number int) bool {
		put := client.KVPut("numbers", strconv.Itoa(number), []byte("true"))
		_, err := c.KV(ctx, put, client.KVIncr("counters", "numbers", 1))
		return err == nil
	}}
}

// storedInKV returns the numbers of kvSeries, and checks that each of its requests was applied once and whole.
func storedInKV(t *testing.T, c *client.Client) (numbers []int) {
	for keys := (client.KVRange{Limit: 1000}); ; {
		page, err := c.KVList(t.Context(), "numbers", keys)
		require.NoError(t, err)
		if len(page.Rows) == 0 {
			break
		}
		for _, row := range page.Rows {
			number, err := strconv.Atoi(row.Key)
			require.NoError(t, err)
			numbers = append(numbers, number)
			keys.After = row.Key
		}
	}

	counter, err := c.KV(t.Context(), client.KVGet("counters", "numbers"))
	require.NoError(t, err)
	require.Equal(t, strconv.Itoa(len(numbers)), string(counter[0].Value))
	return numbers
}

// webhookSeries posts each number to every given broker. One acknowledgement is enough.
func webhookSeries(name string, ordered bool, brokers ...*testkit.Member) *ledger.Series {
	return &ledger.Series{Name: name, Ordered: ordered, Write: func(ctx context.Context, number int) bool {
		acknowledged := false
		for _, m := range brokers {
			body, key := string(eventPayload(name, number)), fmt.Sprint(name, "/", number)
			got, _ := testkit.TryCall(ctx, http.MethodPost, m.URL+"/inbox/hooks", body, "Idempotency-Key", key)
			acknowledged = acknowledged || got.Status == http.StatusOK || got.Status == http.StatusAccepted
		}
		return acknowledged
	}}
}

// arrivals collects the numbers of each series, in the order of their arrival.
type arrivals struct {
	mu      sync.Mutex // guards numbers
	numbers map[string][]int
}

// add ignores a repeated event if atLeastOnce is set.
func (a *arrivals) add(e event, atLeastOnce bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.numbers == nil {
		a.numbers = map[string][]int{}
	}
	if !atLeastOnce || !slices.Contains(a.numbers[e.Series], e.Number) {
		a.numbers[e.Series] = append(a.numbers[e.Series], e.Number)
	}
}

func (a *arrivals) of(series string) []int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.numbers[series])
}

// startReceiver returns the URL of a destination's receiver, and what it has been sent.
func startReceiver(t *testing.T) (string, *arrivals) {
	received := &arrivals{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var e event
		if json.NewDecoder(r.Body).Decode(&e) != nil { // the broker was killed in the middle of the request
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		received.add(e, true)
	}))
	t.Cleanup(server.Close)
	return server.URL, received
}

// storedEvents consumes the queue "events" once all its timers have fired.
func storedEvents(t *testing.T, c *client.Client) *arrivals {
	stored := &arrivals{}
	for _, m := range testkit.FiredMessages(t, c, "events") {
		var e event
		require.NoError(t, json.Unmarshal(m.Data, &e))
		stored.add(e, false)
	}
	return stored
}
