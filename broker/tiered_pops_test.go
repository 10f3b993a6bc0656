package broker

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/dispatch"
	"waggle/fault"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
	"waggle/pg/pgtest"
)

// coldPops has a queue "q", a writer without a store, and a reader whose caches keep nothing. The reader's waits and
// pauses do not end by themselves.
type coldPops struct {
	*testBundle
	store          *memstore.Store
	writer, reader *Broker
}

func newColdPops(t *testing.T, options map[string]any) *coldPops {
	database := pgtest.New(t, pgtest.Finalized())
	c := &coldPops{testBundle: newBundleIn(t, database, 1, quiet, withKeys(t, firstKey)), store: memstore.New()}
	c.writer = c.brokers[0]
	c.configure(c.writer, "q", options)

	objects := objectread.New(objectread.Config{Store: c.store, MemoryBytes: 64 << 10})
	t.Cleanup(objects.Close)
	c.reader = c.add(quiet, withKeys(t, firstKey), func(config *Config) {
		config.Objects = objects
		config.TailBytes = 1
	})
	c.reader.timing.pop.LeasedRead = hangLimit
	c.reader.timing.dispatch.DownloadWait = hangLimit
	c.reader.timing.dispatch.MinStall = longWait
	c.reader.timing.dispatch.FirstPageWait = hangLimit
	return c
}

// pushTiered puts one segment into an object of its own, and returns that object's name.
func (c *coldPops) pushTiered(partition string, from, to int) string {
	c.push(c.writer, "q", partition, from, to)
	return tiered.Move(c.t, c.database.URL, c.store, "q", partition)
}

func (c *coldPops) requireFailure(req PopRequest, reason string) {
	c.t.Helper()
	_, err := c.reader.Pop(c.t.Context(), req)
	require.Error(c.t, err)
	require.Equal(c.t, reason, CauseOf(err).Reason, err)
}

// beginOutage also drops the bodies that background downloads have left in memory.
func (c *coldPops) beginOutage() {
	c.store.Fail(errors.New("connection refused"))
	c.reader.delivery.Downloads().Trim(time.Now().Add(time.Hour))
}

// duringDownload runs a request, and calls meanwhile while its first download hangs.
func (c *coldPops) duringDownload(request, meanwhile func()) {
	began := make(chan struct{}, 1)
	resume := make(chan struct{})
	c.store.SetHook(func(context.Context, string, string) error {
		chans.Signal(began)
		<-resume
		return nil
	})

	var running sync.WaitGroup
	defer running.Wait()
	defer close(resume)
	running.Go(request)
	select {
	case <-began:
		meanwhile()
	case <-time.After(hangLimit):
		c.t.Fatal("no download began")
	}
}

func TestAColdPopOfManySegmentsMakesOneRequest(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, map[string]any{"encryptionEnabled": true})
	for i := range 100 {
		c.push(c.writer, "q", string(rune('a'+i%4)), i, i+1)
	}
	tiered.Move(t, c.database.URL, c.store, "q")

	req := request("q")
	req.Partitions = 4
	require.ElementsMatch(t, numbers(0, 100), payloads(c.pop(c.reader, req)))
	require.Equal(t, 1, c.store.Requests("get"))

	c.endLeases()
	require.Len(t, payloads(c.pop(c.writer, req)), 100, "the tail cache needs no store")
}

func TestAStoreOutageCostsNoPopAMessageOrAnAttempt(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, map[string]any{"deliveryLimit": 1})
	_, err := c.writer.db.Pool().Exec(t.Context(), "update waggle.queue set namespace = 'n'")
	require.NoError(t, err)
	c.pushTiered("p", 0, 3)

	for group, form := range map[string]struct {
		change func(*PopRequest)
		first  int
	}{
		"plain":      {change: func(*PopRequest) {}},
		"autoAck":    {change: func(r *PopRequest) { r.AutoAck = true }},
		"pinned":     {change: func(r *PopRequest) { r.Pinned, r.Partition = true, "p" }},
		"namespace":  {change: func(r *PopRequest) { r.Queue, r.Discovery, r.Namespace = "", true, new("n") }},
		"long poll":  {change: func(r *PopRequest) { r.Wait, r.Timeout = true, time.Millisecond }},
		"conflation": {change: func(r *PopRequest) { r.Conflation = new(true) }, first: 2},
	} {
		req := request("q")
		req.Group = group
		req.SubscriptionMode = "all"
		form.change(&req)

		c.beginOutage()
		c.requireFailure(req, fault.ObjectStoreUnavailable)
		requests := c.store.Requests("get")
		c.requireFailure(req, fault.ObjectStoreUnavailable)
		require.Equal(t, requests, c.store.Requests("get"), "%s: the partition is held back", group)
		require.EqualValues(t, -1, c.committed(c.writer, "q", "p", group), group)

		c.store.Fail(nil)
		c.reader.dispatcher.ResumeStalled()
		answer := c.pop(c.reader, req)
		require.Equal(t, numbers(form.first, 3), payloads(answer), group)
		require.Equal(t, 1, answer.Parts[0].Attempt, group)
		require.Zero(t, answer.Parts[0].Repeated, group)
	}
}

func TestAPartitionStopsExactlyAtAMissingObject(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("p", 0, 2)
	require.NoError(t, c.store.Delete(t.Context(), c.pushTiered("p", 2, 4)))
	c.pushTiered("p", 4, 6)

	req := request("q")
	req.AutoAck = true
	require.Equal(t, numbers(0, 2), payloads(c.pop(c.reader, req)))
	c.requireFailure(req, fault.ObjectDamaged)
	require.EqualValues(t, 1, c.committed(c.writer, "q", "p", QueueMode))

	c.pushTiered("other", 10, 11)
	require.Equal(t, numbers(10, 11), payloads(c.pop(c.reader, req)))

	c.seek(c.writer, SeekRequest{Tenant: DefaultTenant, Queue: "q", Partition: new("p"), Offset: new(int64(4))})
	require.Equal(t, numbers(4, 6), payloads(c.pop(c.reader, req)))
	require.Nil(t, c.pop(c.reader, req))
}

func TestAFilterDoesNotSkipAnUnreadableSegment(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	settings := ConfigureGroupRequest{Tenant: DefaultTenant, Queue: "q", Group: "g", Filter: new("@.payload.n > 2")}
	_, err := c.writer.ConfigureGroup(t.Context(), settings)
	require.NoError(t, err)
	c.pushTiered("p", 0, 2)
	require.NoError(t, c.store.Delete(t.Context(), c.pushTiered("p", 2, 4)))

	req := request("q")
	req.Group = "g"
	req.SubscriptionMode = "all"
	c.requireFailure(req, fault.ObjectDamaged)
	require.EqualValues(t, 1, c.committed(c.writer, "q", "p", "g"))
}

func TestAHangingDownloadHoldsNoLeaseAndNoOtherPartition(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.reader.timing.pop.LeasedRead = time.Millisecond
	c.reader.timing.dispatch.MinStall = dispatch.DefaultTiming().MinStall
	c.pushTiered("p", 0, 2)
	c.push(c.writer, "q", "other", 10, 11)
	release := c.store.Hang()

	req := request("q")
	req.Partitions = 2
	answer := c.pop(c.reader, req)
	require.Equal(t, numbers(10, 11), payloads(answer))
	c.ackAll(c.reader, "", answer)
	require.Zero(t, c.number("select count(lease) from waggle.cursor"))

	waiting := c.park(c.reader, req)
	release()
	answer = <-waiting
	require.Equal(t, numbers(0, 2), payloads(answer))
	require.Equal(t, 1, answer.Parts[0].Attempt)
}

func TestAutoAckSurvivesStaleOptionsAndALeaseThatExpiresDuringTheRead(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	req := request("q")
	req.AutoAck = true
	require.Nil(t, c.pop(c.reader, req))
	c.pushTiered("p", 0, 2)

	var answer *PopAnswer
	var err error
	c.duringDownload(func() { answer, err = c.reader.Pop(t.Context(), req) }, func() {
		require.EqualValues(t, -1, c.committed(c.writer, "q", "p", QueueMode))
		c.endLeases()
	})
	require.NoError(t, err)
	require.Equal(t, numbers(0, 2), payloads(answer))
	require.EqualValues(t, 1, c.committed(c.writer, "q", "p", QueueMode))
}

func TestAutoAckCommitsNothingForAClientThatLeftDuringTheRead(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("p", 0, 2)
	c.push(c.writer, "q", "other", 10, 11)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	c.store.SetHook(func(context.Context, string, string) error {
		leave()
		return nil
	})

	req := request("q")
	req.AutoAck = true
	req.Partitions = 2
	_, err := c.reader.Pop(ctx, req)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, -1, c.number("select max(committed) from waggle.cursor"))
}

func TestTheDeliveryLimitCountsOnlyReadableDeliveries(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, map[string]any{"deliveryLimit": 3, "encryptionEnabled": true})
	c.pushTiered("p", 0, 2)

	for attempt := 1; attempt <= 3; attempt++ {
		answer := c.pop(c.reader, request("q"))
		require.Equal(t, numbers(0, 1), payloads(answer)[:1])
		require.Equal(t, attempt, answer.Parts[0].Attempt)

		c.endLeases()
		c.beginOutage()
		c.requireFailure(request("q"), fault.ObjectStoreUnavailable)
		c.store.Fail(nil)
		c.reader.dispatcher.ResumeStalled()
	}

	require.Zero(t, c.letters())
	require.Equal(t, numbers(1, 2), payloads(c.pop(c.reader, request("q"))))
	require.Equal(t, 1, c.number("select count(*) from waggle.dead_letter where sealed"))
}

func TestConsumersOfAnUnreliableStoreGetEachMessageOnce(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	const total = 400
	c := newColdPops(t, map[string]any{"deliveryLimit": 1})
	for i := 0; i < total; i += 5 {
		c.pushTiered(string(rune('a'+i%8)), i, i+5)
	}
	c.store.SetHook(func(ctx context.Context, _, _ string) error {
		if rand.N(3) > 0 {
			return errors.New("connection refused")
		}
		return retry.Sleep(ctx, rand.N(100*time.Millisecond))
	})
	c.add(quiet, func(config *Config) { config.Objects = tiered.NewReader(t, c.store) })
	c.add(quiet) // has no store
	brokers := c.brokers[1:]
	for _, b := range brokers {
		b.timing.pop.LeasedRead = 80 * time.Millisecond
		b.timing.dispatch.MinStall = 100 * time.Millisecond
	}

	ctx, stop := context.WithTimeout(t.Context(), hangLimit)
	defer stop()
	var mu sync.Mutex // guards got
	var got []string
	consume := func(b *Broker, req PopRequest) {
		answer, err := b.Pop(ctx, req)
		if err != nil && ctx.Err() == nil {
			assert.Equal(t, fault.ObjectStoreUnavailable, CauseOf(err).Reason, err)
		}
		if len(payloads(answer)) == 0 {
			return
		}
		assert.Equal(t, 1, answer.Parts[0].Attempt)
		if !req.AutoAck {
			assert.True(t, b.Ack(ctx, DefaultTenant, QueueMode, acksOf(answer, AckCompleted))[0].Success)
		}

		mu.Lock()
		defer mu.Unlock()
		got = append(got, payloads(answer)...)
		if len(got) >= total {
			stop()
		}
	}

	var consumers sync.WaitGroup
	for i := range 6 {
		req := PopRequest{
			Tenant: DefaultTenant, Queue: "q", Batch: 12, Partitions: 3, AutoAck: i%2 == 0,
			Wait: true, Timeout: 200 * time.Millisecond,
		}
		consumers.Go(func() {
			for ctx.Err() == nil {
				consume(brokers[i%len(brokers)], req)
			}
		})
	}
	consumers.Wait()
	require.ElementsMatch(t, numbers(0, total), got)
}
