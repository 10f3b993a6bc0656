package broker

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/feature/admin"
	"waggle/internal/testkit/tiered"
	"waggle/pg"
)

// leaseMessage pops one message of "q" for the group "g", with message delivery and without the store.
func (c *coldPops) leaseMessage() *PopAnswer {
	req := requestFromStart("q")
	req.Delivery = PerMessage
	req.Batch = 1
	return c.pop(c.writer, req)
}

func requestFromStart(queue string) PopRequest {
	req := request(queue)
	req.Group = "g"
	req.SubscriptionMode = "all"
	return req
}

func TestCompletionsDoNotWaitForADownloadOfTheSameRequest(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"leased", "unleased"} {
		t.Run(form, func(t *testing.T) {
			c := newColdPops(t, nil)
			c.pushTiered("p", 0, 1)
			c.push(c.writer, "plain", "p", 0, 1)
			leased := c.leaseMessage()
			other := requestFromStart("plain")
			if form == "unleased" {
				other.Delivery = PerMessage
			}
			acks := append(acksOf(leased, AckDLQ), acksOf(c.pop(c.writer, other), AckCompleted)...)
			if form == "unleased" {
				for i := range acks {
					retry := acks[i]
					retry.Status = AckRetry
					require.True(t, c.writer.Ack(t.Context(), DefaultTenant, "g", []AckItem{retry})[0].Success)
					acks[i].Lease = ""
				}
			}

			var results []AckResult
			c.duringDownload(func() { results = c.reader.Ack(t.Context(), DefaultTenant, "g", acks) }, func() {
				c.await("the completion", func() bool { return c.committed(c.writer, "plain", "p", "g") == 0 })
			})
			require.True(t, results[0].DLQ, results[0].Error)
			require.True(t, results[1].Success, results[1].Error)
		})
	}
}

func TestAnAckAppliesAlthoughItsPopCannotRead(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("p", 0, 1)
	c.pushTiered("p", 1, 2)

	for group, mode := range map[string]Delivery{"partition": PerPartition, "message": PerMessage} {
		req := requestFromStart("q")
		req.Group = group
		req.Delivery = mode
		req.Batch = 1
		acks := acksOf(c.pop(c.writer, req), AckCompleted)

		c.beginOutage()
		results, _, err := c.reader.AckAndPop(t.Context(), group, acks, req)
		require.True(t, results[0].Success, group)
		require.Equal(t, fault.ObjectStoreUnavailable, CauseOf(err).Reason, group)

		c.store.Fail(nil)
		c.reader.dispatcher.ResumeStalled()
		require.Equal(t, numbers(1, 2), payloads(c.pop(c.reader, req)), group)
	}
}

func TestCyclesAndDuplicatePushesNeedNoStore(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	items := []PushItem{item("q", "p", 0), item("q", "p", 1)}
	first := c.writer.Push(t.Context(), DefaultTenant, "", items)
	tiered.Move(t, c.database.URL, c.store, "q")
	answer := c.pop(c.writer, request("q"))

	repeated := c.reader.Push(t.Context(), DefaultTenant, "", items)
	require.Equal(t, Duplicate, repeated[1].Status)
	require.Equal(t, first[1].MessageID, repeated[1].MessageID)

	cycled, err := c.reader.Cycle(t.Context(), Cycle{
		Tenant: DefaultTenant, QueryID: c.register(c.writer, "sum"), Group: QueueMode,
		PartitionID: answer.Parts[0].PartitionID.String(), Pushes: append(items, item("q", "p", 2)),
		Ack: &CycleAck{Lease: answer.Lease.String(), OK: true, Count: 1, TransactionID: "txn-0"},
	})
	require.NoError(t, err)
	require.EqualValues(t, 1, cycled.Count)
	require.Zero(t, c.store.Requests("get"))

	c.endLeases()
	require.Equal(t, numbers(1, 3), payloads(c.pop(c.reader, request("q"))))
}

func TestADelayedBodyIsNotNeededBeforeItIsDue(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, map[string]any{"delayedProcessing": 3600})
	c.pushTiered("p", 0, 1)
	_, err := c.writer.db.Pool().Exec(t.Context(), "update waggle.segment set created_at = now() - interval '2 hours'")
	require.NoError(t, err)
	require.NoError(t, c.store.Delete(t.Context(), c.pushTiered("p", 1, 2)))

	for group, mode := range map[string]Delivery{"partition": PerPartition, "message": PerMessage} {
		req := requestFromStart("q")
		req.Group = group
		req.Delivery = mode
		req.AutoAck = true
		require.Equal(t, numbers(0, 1), payloads(c.pop(c.reader, req)), group)
		require.Empty(t, payloads(c.pop(c.reader, req)), group)
	}
}

func TestALeaseThatIsLostDuringADownloadWritesNoLetter(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("p", 0, 1)
	acks := acksOf(c.pop(c.writer, request("q")), AckDLQ)

	var results []AckResult
	c.duringDownload(func() { results = c.reader.Ack(t.Context(), DefaultTenant, QueueMode, acks) }, func() {
		c.endLeases()
		require.Equal(t, numbers(0, 1), payloads(c.pop(c.writer, request("q"))))
	})
	require.Equal(t, textLease, results[0].Error)
	require.Zero(t, c.letters())
}

func TestColdJobsGetNoLetterFromALeaseThatIsLostDuringTheDownload(t *testing.T) {
	j := newColdJobs(t, PerMessage)
	j.send("-")
	letter := j.ackOf(j.take(0, 1, 0), 0, AckDLQ)
	j.move()
	release := j.store.Hang()

	acked := make(chan []AckResult, 1)
	go func() { acked <- j.submit(1, letter) }()
	j.awaitDownload()
	j.age(time.Hour)
	again := j.take(0, 1, 0)
	release()

	require.False(t, (<-acked)[0].Success)
	require.Zero(t, j.letters())
	j.ack(1, again, 0, AckCompleted)
}

func TestABodyThatMovesAfterAnAutoAckClaimIsReadOrReportedLost(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	req := request("q")
	req.AutoAck = true
	c.pop(c.reader, req)
	c.push(c.writer, "q", "p", 0, 2)
	outcome := c.claim(c.reader, req)
	require.False(t, outcome.Claim.Leased)
	tiered.Move(t, c.database.URL, c.store, "q")

	read := func() (*PopAnswer, error) {
		outcome.Results[0].Segments = make([]pg.Segment, 1) // the claim leaves out a body that was cached
		return c.reader.pops.Deliver(t.Context(), outcome)
	}

	c.beginOutage()
	_, err := read()
	require.Equal(t, fault.OutcomeUnknown, CauseOf(err).Reason)

	c.store.Fail(nil)
	outcome.Claim.Set.MarkStoreFailing()
	answer, err := read()
	require.NoError(t, err)
	require.Equal(t, numbers(0, 2), payloads(answer))
}

func TestAnotherTenantNeitherSeesNorSkipsADamagedObject(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	object := c.pushTiered("p", 0, 2)
	require.NoError(t, c.store.Delete(t.Context(), object))
	c.requireFailure(request("q"), fault.ObjectDamaged)

	reads := admin.NewReader(c.reader.db, c.reader.config.IDs, ResolveOptions).WithObjects(c.reader.config.Objects)
	question := admin.DeliveryQuestion{Queue: "q", Group: QueueMode, CheckObjects: true}
	stranger := uuid.New()
	found, err := reads.Delivery(t.Context(), stranger, question)
	require.NoError(t, err)
	require.Nil(t, found)

	c.writer.Push(t.Context(), stranger, "", []PushItem{item("q", "p", 0), item("q", "p", 1)})
	seek := SeekRequest{Tenant: stranger, Queue: "q", Partition: new("p"), Offset: new(int64(2))}
	_, err = c.writer.Seek(t.Context(), seek)
	require.NoError(t, err)
	require.EqualValues(t, -1, c.committed(c.writer, "q", "p", QueueMode))

	found, err = reads.Delivery(t.Context(), DefaultTenant, question)
	require.NoError(t, err)
	require.Equal(t, object, found.Partitions[0].Unreadable.Object)
}
