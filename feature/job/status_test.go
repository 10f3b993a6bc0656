package job

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
)

func TestAStatusHasEveryAttemptAndOutlivesTheMessage(t *testing.T) {
	f := newFixture(t, withHistory)
	peer := f.peer()
	f.push("a", "b")
	for _, job := range f.pop("a", "b") {
		f.reject(job, broker.AckFailed, "no \x00"+job.TransactionID, 0)
	}
	expired := peer.pop("a", "b")
	f.report(expired["b"], "10")
	f.endWaits()

	jobs := f.pop("a", "b")
	peer.report(jobs["b"], "50")
	f.report(expired["b"], "20")
	require.True(t, peer.ack(with(jobs["a"], "1"), with(jobs["b"], "2")).ResultStored)
	f.exec("update waggle.segment set body = null, ids = ''")

	status := f.status("b", jobinfo.Completed)
	require.Equal(t, "2 50", fmt.Sprintf("%s %s", status.Result, status.Progress))
	var seen []string
	var previous time.Time
	for _, attempt := range status.Attempts {
		seen = append(seen, fmt.Sprint(attempt.Attempt, attempt.Outcome, attempt.Error))
		require.WithinRange(t, *attempt.StartedAt, previous, attempt.EndedAt)
		previous = attempt.EndedAt
	}
	require.Equal(t, []string{"1failedno \x00b", "2expired", "3completed"}, seen)
	require.Nil(t, f.status("a", jobinfo.Completed).Progress)
}

func TestALeasedJobHasTheStartOfItsAttempt(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a")

	var starts []time.Time
	for range 2 {
		job := f.pop("a")["a"]
		starts = append(starts, f.status("a", jobinfo.Leased).StartedAt)
		f.reject(job, broker.AckFailed, "no", 0)
	}

	status := f.status("a", jobinfo.Ready)
	require.Zero(t, status.StartedAt)
	require.Equal(t, []time.Time{*status.Attempts[0].StartedAt, *status.Attempts[1].StartedAt}, starts)
}

func TestOnlyTheLeaseHolderWritesAResult(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a", "b", "c")
	jobs := f.pop("a", "b", "c")
	require.NoError(t, f.peer().configure(withHistory))
	require.True(t, f.ack(with(jobs["a"], "1")).ResultStored, "the cached settings are outdated")
	require.True(t, f.ack(with(jobs["b"], "1")).ResultStored)

	unleased := with(jobs["c"], "1")
	unleased.Lease = ""
	require.False(t, f.ack(unleased).ResultStored)
	require.Nil(t, f.status("c", jobinfo.Completed).Result)
}

func TestTheHistoryOfOneJobIsBounded(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a")
	f.reject(f.pop("a")["a"], broker.AckRetry, "", 0)
	f.exec(`insert into waggle.message_history
		select group_id, partition_id, first_offset, n, members, recorded_at, started_at, ended_at, n, sealed, outcome,
			state, hashes, body
		from waggle.message_history, generate_series(2, 199) n;
		update waggle.open_message set attempts = 199`)
	f.endWaits()

	f.reject(f.pop("a")["a"], broker.AckRetry, "", 0)
	attempts := f.status("a", jobinfo.Ready).Attempts
	require.Len(t, attempts, 100)
	require.Equal(t, 101, attempts[0].Attempt)
	require.Equal(t, 101, f.count("message_history"))
}

func TestLargeResultsShareNoRow(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a", "b")
	jobs := f.pop("a", "b")
	result := strings.Repeat("1", jobinfo.MaxResultBytes)
	f.ack(with(jobs["a"], result), with(jobs["b"], result))
	require.Equal(t, 2, f.count("message_history"))
}

func TestALargeResultIsLoadedOnlyOnRequest(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("fits", "over", "large", "failed")
	jobs := f.pop("fits", "over", "large", "failed")
	fits, large := strings.Repeat("1", jobinfo.LargeValueBytes), strings.Repeat("1", jobinfo.MaxResultBytes)
	f.ack(with(jobs["fits"], fits), with(jobs["over"], fits+"1"), with(jobs["large"], large))
	f.reject(with(jobs["failed"], large), broker.AckDLQ, "boom", 0)

	require.Len(t, f.status("fits", jobinfo.Completed).Result, len(fits))
	require.True(t, f.status("over", jobinfo.Completed).ResultOmitted)
	require.Nil(t, f.status("over", jobinfo.Completed).Result)
	require.True(t, f.status("large", jobinfo.Completed).ResultOmitted)
	require.Equal(t, "boom", f.status("failed", jobinfo.DeadLettered).Attempts[0].Error)

	status, err := f.Status(t.Context(), f.name("large"), Wait{LargeResult: true})
	require.NoError(t, err)
	require.False(t, status.ResultOmitted)
	require.Len(t, status.Result, len(large))

	// A status that loaded this body could not decrypt it.
	f.exec("update waggle.message_history set sealed = true")
	require.True(t, f.status("large", jobinfo.Completed).ResultOmitted)
}

func TestTheHistoryOfAnEncryptedQueueIsEncrypted(t *testing.T) {
	keyless := newFixture(t, withHistory)
	keys, err := seal.ParseKeys(strings.Repeat("ab", seal.KeySize))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	f := openFixture(t, keyless.plane.URL, ring)
	f.options(map[string]any{"encryptionEnabled": true})

	const secret = `"secret"`
	f.push("a")
	keyless.reject(f.pop("a")["a"], broker.AckRetry, secret, 0)
	f.reject(f.pop("a")["a"], broker.AckRetry, secret, 0)
	job := f.pop("a")["a"]
	require.True(t, keyless.report(job, secret).ProgressDropped)
	require.Contains(t, keyless.ack(with(job, secret)).Error, broker.CodeNoKey)
	f.report(job, secret)
	f.ack(with(job, secret))

	status := f.status("a", jobinfo.Completed)
	require.Equal(t, secret+secret+secret, string(status.Result)+string(status.Progress)+status.Attempts[1].Error)
	require.Zero(t, f.count("message_history where position('secret' in body) > 0"))
	_, err = keyless.Status(t.Context(), f.name("a"), Wait{})
	require.ErrorContains(t, err, "encryption key")
}

func TestTheLeaderDeletesOnlyWhatIsNoLongerNeeded(t *testing.T) {
	f := newFixture(t, withHistory)
	fenced, _ := f.plane.Lead(t)
	expire := func(history, messages, timers int) {
		t.Helper()
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
		left := []int{f.count("message_history"), f.count("cancelled_message"), f.count("cancelled_timer")}
		require.Equal(t, []int{history, messages, timers}, left)
	}

	f.delay("delayed")
	f.cancel("delayed", jobinfo.Cancelled)
	f.push("old")
	f.cancel("old", jobinfo.Cancelled)
	expire(1, 1, 1)

	f.pop()
	f.exec("update waggle.message_history set recorded_at = recorded_at - interval '1 hour'")
	f.exec("update waggle.cancelled_timer set expires_at = now()")
	f.status("old", jobinfo.Settled)
	f.push("new")
	f.cancel("new", jobinfo.Cancelled)
	expire(1, 1, 0)

	f.exec("update waggle.message_history set recorded_at = now() + interval '8 hours'") // by a clock that was ahead
	f.exec("delete from waggle.consumer_group")
	expire(0, 0, 0)
}

func TestAWaitFollowsADelayedJobToItsResult(t *testing.T) {
	f := newFixture(t, withHistory)
	f.delay("a")
	f.exec("update waggle.timer set deliver_at = now(), due_at = now()")

	peer := f.peer()
	ended := make(chan *Status)
	go func() {
		status, _ := peer.Status(t.Context(), f.name("a"), Wait{For: MaxWait})
		ended <- status
	}()
	testkit.Eventually(t, "the request waits", func() bool { return peer.waits.Load() == 1 })

	var firing sync.WaitGroup
	t.Cleanup(firing.Wait)
	firing.Go(func() { f.timers.Run(t.Context()) })
	f.ack(with(f.popFor(1, time.Minute)["a"], "7"))
	require.Equal(t, "7", string((<-ended).Result))
}

func TestAnAckEndsTheWaitsOnItsBrokerWithoutAPoll(t *testing.T) {
	f := newFixture(t, withHistory)
	f.polls = pollTiming{first: time.Hour, last: time.Hour}
	f.push("a", "b", "c")
	jobs := f.pop("a", "b", "c")

	for job, settle := range map[string]func(){
		"a": func() { f.ack(with(jobs["a"], "7")) },
		"b": func() { f.reject(jobs["b"], broker.AckDLQ, "no", 0) },
	} {
		inspected, ended := make(chan struct{}, 10), make(chan *Status, 2)
		wait := Wait{For: MaxWait, Unless: func() bool { inspected <- struct{}{}; return false }}
		for range cap(ended) {
			go func() {
				status, _ := f.Status(t.Context(), f.name(job), wait)
				ended <- status
			}()
			<-inspected
		}

		located, err := f.find(t.Context(), f.name(job))
		require.NoError(t, err)
		settled := make(chan struct{}, 1)
		t.Cleanup(f.env.Broker.WatchJob(located.Place, settled))

		settle()
		require.Len(t, settled, 1, "a round signals the watches before it responds")
		for range cap(ended) {
			select {
			case status := <-ended:
				require.True(t, status.State.Final(), job)
			case <-time.After(testkit.Timeout):
				require.FailNow(t, "the wait has not ended", job)
			}
		}
	}
}

func TestWaitsAreBounded(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a")
	for _, wait := range []Wait{{For: time.Millisecond}, {For: time.Hour, Unless: func() bool { return true }}} {
		status, err := f.Status(t.Context(), f.name("a"), wait)
		require.NoError(t, err)
		require.Equal(t, jobinfo.Unread, status.State)
	}

	f.waits.Store(maxWaits)
	_, err := f.Status(t.Context(), f.name("a"), Wait{For: time.Millisecond})
	require.ErrorIs(t, err, ErrTooManyWaits)
	f.status("a", jobinfo.Unread)
}

func TestLargeResultsShareTheBrokersMemory(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("small", "large")
	jobs := f.pop("small", "large")
	f.ack(with(jobs["small"], "1"), with(jobs["large"], strings.Repeat("1", jobinfo.LargeValueBytes+1)))

	request, end := context.WithCancel(t.Context())
	defer end()
	_, err := f.Status(request, f.name("small"), Wait{LargeResult: true})
	require.NoError(t, err)
	require.True(t, f.LargeReads.TryAcquire(MaxLargeBytes))
	f.LargeReads.Release(MaxLargeBytes)

	_, err = f.Describe(request, f.name("large"), Wait{LargeResult: true})
	require.NoError(t, err)
	require.False(t, f.LargeReads.TryAcquire(MaxLargeBytes))
	end()
	require.NoError(t, f.LargeReads.Acquire(t.Context(), MaxLargeBytes))
}
