package queuecopy_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/api/inprocess"
	"waggle/cli/internal/queuecopy"
	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestCopyOfGroups(t *testing.T) {
	t.Parallel()
	source, target := openEngine(t), openEngine(t)
	for name, test := range map[string]func(pair){
		"settings":    settingsAreCopied,
		"undecided":   theFirstPopStillChoosesTheMode,
		"limited":     aLimitedGroupKeepsItsSubscription,
		"open":        onlyUnsettledMessagesAreDelivered,
		"repeated":    aRepeatedCopyKeepsWhatEitherSideSettled,
		"interrupted": anInterruptedCopyIsCompleted,
		"pages":       func(p pair) { manyMessagesAreCopied(p, 2100, 2) },
		"unsupported": aTargetWithoutSettingsIsRefused,
		"cancelled":   cancelledJobsDoNotRunAtTheTarget,
		"app.normal":  anAppMovesOnceItsFlowsHaveEnded,
		"paused.low":  aPausedTaskStaysPaused,
		"older.low":   aSideThatCannotMoveJobsRefusesThem,
		"released":    aSourceWithoutFlowsIsCopied,
		"long": func(p pair) {
			longtest.Require(p.T)
			manyMessagesAreCopied(p, 200_000, 1000)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(pair{t, source, target, name})
		})
	}
}

// pushNumbers pushes messages whose transaction IDs are the numbers from first to before end. key gives their keys.
func (p pair) pushNumbers(side *engine.Engine, partition string, first, end int, key func(int) string) {
	for ; first < end; first += 5000 {
		var items []client.Item
		for n := first; n < min(end, first+5000); n++ {
			items = append(items, client.Item{
				Queue: p.queue, Partition: partition, TransactionID: strconv.Itoa(n), Key: key(n), Payload: []byte("1"),
			})
		}

		_, err := side.Client().Push(p.Context(), items)
		require.NoError(p, err)
	}
}

func noKey(int) string { return "" }

func (p pair) configureGroup(side *engine.Engine, request client.ConfigureGroupRequest) {
	request.Queue, request.Group = p.queue, p.queue
	_, err := side.Client().ConfigureGroup(p.Context(), request)
	require.NoError(p, err)
}

func (p pair) settings(side *engine.Engine) client.GroupSettings {
	settings, err := side.Client().GroupSettings(p.Context(), p.queue, p.queue)
	require.NoError(p, err)
	return settings
}

// work pops until the group has nothing to deliver, and returns the messages' numbers. It delays the messages that
// fails selects by an hour, and completes the others.
func (p pair) work(side *engine.Engine, fails func(int) bool) []int {
	var numbers []int
	request := client.PopRequest{Queue: p.queue, Group: p.queue, Batch: 1000, Delivery: p.settings(side).Delivery}
	for {
		got, err := side.Client().Pop(p.Context(), request)
		require.NoError(p, err)
		if got == nil {
			return numbers
		}

		acks := got.Completed()
		for i := range acks {
			n, err := strconv.Atoi(acks[i].TransactionID)
			require.NoError(p, err)
			numbers = append(numbers, n)
			if fails(n) {
				acks[i].Status, acks[i].DelayMs = client.Retry, new(time.Hour.Milliseconds())
			}
		}

		results, err := side.Client().AckBatch(p.Context(), p.queue, acks)
		require.NoError(p, err)
		for _, result := range results {
			require.True(p, result.Success, result.Error)
		}
	}
}

// retryNow ends the retry delays at the target, and returns the numbers of their messages.
func (p pair) retryNow() (numbers []int) {
	query := client.OpenMessageQuery{Queue: p.queue, Group: p.queue, State: client.OpenRetryWait, Limit: 1000}
	for {
		page, err := p.target.Client().Admin().OpenMessages(p.Context(), query)
		require.NoError(p, err)

		var retries errgroup.Group
		retries.SetLimit(64)
		for i := range page.Messages {
			m := &page.Messages[i]
			n, err := strconv.Atoi(m.TransactionID)
			require.NoError(p, err)
			numbers = append(numbers, n)

			ref := client.OpenMessageRef{Queue: p.queue, Group: p.queue, Partition: m.Partition, Offset: m.Offset}
			retries.Go(func() error { return p.target.Client().Admin().RetryOpenMessage(p.Context(), ref) })
		}
		require.NoError(p, retries.Wait())

		if query.After = page.NextAfter; query.After == "" {
			return numbers
		}
	}
}

func among(numbers ...int) func(int) bool {
	return func(n int) bool { return slices.Contains(numbers, n) }
}

// settle completes messages of partition p whose numbers are their offsets.
func (p pair) settle(side *engine.Engine, offsets ...int64) {
	state, err := side.Client().Delivery(p.Context(), client.DeliveryQuery{Queue: p.queue, Partition: "p"})
	require.NoError(p, err)

	for _, offset := range offsets {
		result, err := side.Client().Ack(p.Context(), p.queue, client.Ack{
			TransactionID: fmt.Sprint(offset), PartitionID: state.Partitions[0].PartitionID, Offset: &offset,
			Status: client.Completed,
		})
		require.NoError(p, err)
		require.True(p, result.Success, result.Error)
	}
}

// copyThrough returns a copy whose requests to the target go to intercept first. That returns true if it has responded.
func (p pair) copyThrough(intercept func(http.ResponseWriter, *http.Request) bool) *queuecopy.Queue {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			p.target.Handler().ServeHTTP(w, r)
		}
	})
	transport := inprocess.Transport{Handler: handler, Stopped: p.Context().Err}
	to, err := client.New(client.Config{HTTP: &http.Client{Transport: transport}})
	require.NoError(p, err)

	q := p.newCopy()
	q.To = to
	return q
}

func settingsAreCopied(p pair) {
	p.pushNumbers(p.source, "p", 0, 2, noKey)
	for _, request := range []client.ConfigureGroupRequest{
		{Mode: "all", Paused: new(true), RatePerSecond: new(0.5)},
		{Delivery: client.PerMessage, MaxInFlight: new(7)},
		{Topics: &[]string{"a.*", "b"}, Filter: new("@.key")},
		{Topics: &[]string{}, Filter: new("")},
		{Delivery: client.PerPartition, MaxInFlight: new(0), Paused: new(false), RatePerSecond: new(0.0)},
	} {
		p.configureGroup(p.source, request)
		p.complete(p.newCopy())
		require.Equal(p, p.settings(p.source), p.settings(p.target))
	}
	require.Equal(p, []int{0, 1}, p.work(p.target, among()))
}

func aLimitedGroupKeepsItsSubscription(p pair) {
	p.configureGroup(p.source, client.ConfigureGroupRequest{Mode: "new", RatePerSecond: new(1000.0)})
	p.pushNumbers(p.source, "p", 0, 2, noKey)
	p.complete(p.newCopy())

	p.pushNumbers(p.target, "later", 2, 3, noKey)
	require.ElementsMatch(p, []int{0, 1, 2}, p.work(p.target, among()))
}

func theFirstPopStillChoosesTheMode(p pair) {
	p.pushNumbers(p.source, "p", 0, 3, noKey)
	p.configureGroup(p.source, client.ConfigureGroupRequest{Mode: "all", MaxInFlight: new(2)})
	p.complete(p.newCopy())

	request := client.PopRequest{Queue: p.queue, Group: p.queue, Batch: 9, Delivery: client.PerMessage}
	got, err := p.target.Client().Pop(p.Context(), request)
	require.NoError(p, err)
	require.Len(p, got.Messages, 2)
}

func onlyUnsettledMessagesAreDelivered(p pair) {
	p.pushNumbers(p.source, "p", 100, 103, noKey)
	_, err := p.source.Client().PurgeQueue(p.Context(), p.queue) // the offsets of the two sides differ
	require.NoError(p, err)
	p.configureGroup(p.source, client.ConfigureGroupRequest{Delivery: client.PerKey, Mode: "new"})

	key := func(n int) string { return strconv.Itoa(n % 4) }
	p.pushNumbers(p.source, "p", 0, 12, key)
	p.pushNumbers(p.source, "done", 20, 23, key)
	p.work(p.source, among(1, 6))
	p.pushNumbers(p.source, "p", 12, 14, key)
	p.pushNumbers(p.source, "unread", 30, 31, key)

	require.Zero(p, p.complete(p.newCopy()).GroupsAhead)
	p.pushNumbers(p.target, "later", 40, 41, key)
	require.Equal(p, []int{1, 6}, p.retryNow())
	delivered := p.work(p.target, among())
	require.ElementsMatch(p, []int{1, 5, 9, 13, 6, 10, 12, 30, 40}, delivered)

	otherKey := func(n int) bool { return key(n) != "1" }
	require.Equal(p, []int{1, 5, 9, 13}, slices.DeleteFunc(delivered, otherKey))
}

func aRepeatedCopyKeepsWhatEitherSideSettled(p pair) {
	p.pushNumbers(p.source, "p", 0, 10, noKey)
	p.configureGroup(p.source, client.ConfigureGroupRequest{Delivery: client.PerMessage, Mode: "all"})
	p.settle(p.source, 1, 4)
	p.complete(p.newCopy())
	require.Zero(p, p.complete(p.newCopy()).GroupsAhead)

	p.settle(p.target, 3, 6)
	p.settle(p.source, 0, 5, 8)
	require.EqualValues(p, 1, p.complete(p.newCopy()).GroupsAhead)
	require.ElementsMatch(p, []int{2, 7, 9}, p.work(p.target, among()))
}

func anInterruptedCopyIsCompleted(p pair) {
	p.pushNumbers(p.source, "p", 0, 4, noKey)
	p.configureGroup(p.source, client.ConfigureGroupRequest{Delivery: client.PerMessage, Mode: "all"})
	p.work(p.source, among(1))

	q := p.copyThrough(func(w http.ResponseWriter, r *http.Request) bool {
		isAck := strings.HasSuffix(r.URL.Path, "/ack/batch")
		if isAck {
			_, _ = fmt.Fprint(w, `[{"success":true},{"success":false,"error":"no database"}]`)
		}
		return isAck
	})
	require.NoError(p, q.Pass(p.Context()))
	_, err := q.Finish(p.Context())
	require.ErrorContains(p, err, "complete target offset 3: no database")

	p.complete(p.newCopy())
	require.Equal(p, []int{1}, p.retryNow())
	require.Equal(p, []int{1}, p.work(p.target, among()))
}

// manyMessagesAreCopied leaves one message in every step open.
func manyMessagesAreCopied(p pair, count, step int) {
	p.pushNumbers(p.source, "p", 0, count, noKey)
	p.configureGroup(p.source, client.ConfigureGroupRequest{Delivery: client.PerMessage, Mode: "all"})
	var open []int
	for n := 0; n < count; n += step {
		open = append(open, n)
	}
	p.work(p.source, func(n int) bool { return n%step == 0 })

	p.complete(p.newCopy())
	require.Equal(p, open, p.retryNow())
	require.Equal(p, open, slices.Sorted(slices.Values(p.work(p.target, among()))))
}

func aTargetWithoutSettingsIsRefused(p pair) {
	check := func(to *client.Client) error {
		return queuecopy.CheckGroupSupport(p.Context(), p.source.Client(), to, []string{p.queue})
	}
	released := p.copyThrough(func(w http.ResponseWriter, _ *http.Request) bool {
		_, _ = fmt.Fprint(w, "{}") // how 0.3.0 describes the group that it takes the path for
		return true
	}).To

	p.configureGroup(p.source, client.ConfigureGroupRequest{Delivery: client.PerPartition})
	require.NoError(p, check(released))

	p.configureGroup(p.source, client.ConfigureGroupRequest{Paused: new(true)})
	require.ErrorContains(p, check(released), "has settings that the target cannot store")
	require.NoError(p, check(p.target.Client()))

	_, err := p.target.Client().Queue(p.Context(), p.queue)
	require.ErrorIs(p, err, client.ErrNotFound)
}

func (p pair) cancel(side *engine.Engine, ids ...string) {
	for _, id := range ids {
		job := client.JobRef{Queue: p.queue, Group: p.queue, Partition: "p", TransactionID: id}
		_, err := side.Client().CancelJob(p.Context(), job)
		require.NoError(p, err)
	}
}

func cancelledJobsDoNotRunAtTheTarget(p pair) {
	p.pushNumbers(p.source, "p", 100, 103, noKey)
	_, err := p.source.Client().PurgeQueue(p.Context(), p.queue) // the offsets of the two sides differ
	require.NoError(p, err)
	p.configureGroup(p.source, client.ConfigureGroupRequest{
		Delivery: client.PerMessage, Fair: new(true), MaxInFlightPerPartition: new(9), HistorySeconds: new(3600),
	})
	p.pushNumbers(p.source, "p", 0, 5, noKey)
	p.complete(p.newCopy())
	p.cancel(p.target, "1", "3")

	p.work(p.source, among(0, 1, 2, 4))
	p.pushNumbers(p.source, "p", 5, 9, noKey)
	pop := client.PopRequest{Queue: p.queue, Group: p.queue, Batch: 1, Delivery: client.PerMessage}
	_, err = p.source.Client().Pop(p.Context(), pop)
	require.NoError(p, err)
	p.cancel(p.source, "4", "5", "7") // waiting, leased and unread
	p.configureGroup(p.source, client.ConfigureGroupRequest{MaxOpen: new(1)})

	for range 2 {
		p.complete(p.newCopy())
	}
	require.Equal(p, p.settings(p.source), p.settings(p.target))
	require.Equal(p, []int{0, 2}, p.retryNow())
	require.ElementsMatch(p, []int{0, 2, 6, 8}, p.work(p.target, among()))

	job := client.JobRef{Queue: p.queue, Group: p.queue, Partition: "p", TransactionID: "4"}
	status, err := p.target.Client().JobStatus(p.Context(), job)
	require.NoError(p, err)
	require.Equal(p, client.JobSettled, status.State, "the job was cancelled at the source")
}

func TestAKafkaGroupWithoutACommitSkipsNothingAtTheTarget(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	p := pair{t, openEngineOn(t, database), openEngine(t), "topic"}
	p.pushNumbers(p.source, "0", 0, 3, noKey)

	// An assignment puts the cursor at the end of the log, with the offset -1.
	_, err := p.source.Client().Seek(t.Context(), client.SeekRequest{Queue: p.queue, Group: p.queue})
	require.NoError(t, err)
	database.Administer(t, "update waggle.cursor set kafka_committed = committed, kafka_offset = -1")

	p.complete(p.newCopy())
	require.Equal(t, []int{0, 1, 2}, p.work(p.target, among()))
}
