package broker

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/dispatch"
	"waggle/pg/pgtest"
)

// In each case, broker 0 has a long poll and hears nothing of what broker 1 does.
func TestADirectClaimIsCheckedByTheDatabase(t *testing.T) {
	t.Parallel()
	t.Run("the key is leased", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		answer := j.wait(0)
		j.sendVia(1, "p", "a")
		first := j.take(1, 1, 1)

		j.send("a")
		j.stillWaits(0)
		j.ack(1, first, 1, AckCompleted)
		j.poll()
		answer(2)
	})
	t.Run("the key is in a cached row", func(t *testing.T) {
		j := newTapped(t, PerKey, 1)
		j.send("a")
		j.take(0, 1, 1)
		j.wait(0)
		j.send("a")
		j.stillWaits(0)
	})
	t.Run("the key is in one of too many rows", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		j.wait(0)
		j.sendVia(1, "p", strings.Repeat("-", store.MaxDirectRows+1)+"a")
		acks := acksOf(j.pop(j.brokers[1], j.request(1000)), AckRetry)
		for i := range acks {
			acks[i].Delay = new(time.Hour + time.Duration(i)*time.Second)
		}
		j.submit(1, acks...)

		j.send("a")
		j.stillWaits(0)
	})
	t.Run("an earlier message is unread", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		answer := j.wait(0)
		j.sendVia(1, "p", "a")
		j.send("b")
		answer(1, 2)
	})
	t.Run("the limit is reached", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		j.configure(ConfigureGroupRequest{MaxInFlight: new(1)})
		j.take(0, 1)
		answer := j.wait(0)
		j.sendVia(1, "p", "a")
		first := j.take(1, 1, 1)

		j.send("b")
		j.stillWaits(0)
		j.ack(1, first, 1, AckCompleted)
		j.poll()
		answer(2)
	})
	for name, change := range map[string]string{
		"the group is paused": "update waggle.consumer_group set paused = true, generation = generation + 1",
		"the queue is paused": `update waggle.queue set options = '{"paused":true}', version = version + 1`,
		"the log was cut":     "insert into waggle.log_start select id, 2 from waggle.partition",
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 1)
			j.send("a")
			j.number("with changed as (" + change + ") select 0")
			j.wait(0)
			j.stillWaits(0)
		})
	}
}

func TestADirectClaimKeepsTheRulesOfOtherClaims(t *testing.T) {
	t.Parallel()
	group := func(settings ConfigureGroupRequest) func(*tapped, *PopRequest) {
		return func(j *tapped, _ *PopRequest) { j.configure(settings) }
	}
	option := func(name string) func(*tapped, *PopRequest) {
		return func(j *tapped, _ *PopRequest) { j.options(map[string]any{name: 3600}) }
	}
	for name, c := range map[string]struct {
		prepare func(*tapped, *PopRequest)
		keys    string
		want    []int
	}{
		"one key": {func(*tapped, *PopRequest) {}, "aa", []int{1}},
		"batch":   {func(_ *tapped, req *PopRequest) { req.Batch = 1 }, "ab", []int{1}},
		"bytes":   {func(_ *tapped, req *PopRequest) { req.MaxBytes = 1 }, "ab", []int{1}},
		"rate":    {group(ConfigureGroupRequest{RatePerSecond: new(0.01)}), "ab", []int{1}},
		"filter":  {group(ConfigureGroupRequest{Filter: new("@.payload.n == 2")}), "ab", []int{2}},
		"pause":   {group(ConfigureGroupRequest{Paused: new(true)}), "a", nil},
		"delay":   {option("delayedProcessing"), "a", nil},
		"window":  {option("windowBuffer"), "a", nil},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 1)
			req := j.request(10)
			c.prepare(j, &req)
			j.take(0, 1)
			answer := j.park(j.brokers[0], req)
			j.rest()

			j.send(c.keys)
			j.rest()
			j.brokers[0].Drain(0)
			require.Equal(t, numbered(c.want...), payloads(<-answer))
		})
	}
}

func TestADirectAckIsCheckedByTheDatabase(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*tapped, *PopAnswer){
		"expired": func(j *tapped, _ *PopAnswer) {
			j.number("with aged as (update waggle.open_message set due_at = now()) select 0")
		},
		"leased again": func(j *tapped, answer *PopAnswer) {
			j.ack(1, answer, 1, AckRetry)
			j.take(1, 1, 1)
		},
		"another change log": func(j *tapped, _ *PopAnswer) {
			j.number("with other as (update waggle.open_message_change set token = token + 1) select 0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 2)
			j.send("a")
			answer := j.take(0, 1, 1)
			end(j, answer)
			j.trips()

			j.submit(0, j.ackOf(answer, 1, AckCompleted))
			trips := j.trips()
			require.Len(t, trips.With("direct_ack"), 1)
			require.Len(t, trips.With("lock_group"), 1, "an ordinary round decides")
		})
	}
}

func TestDirectWritesSurviveALostConnection(t *testing.T) {
	t.Parallel()
	moments := map[string]pgtest.Moment{"not committed": pgtest.BeforeServer, "committed": pgtest.BeforeAnswer}
	for name, moment := range moments {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 1)
			j.send("a")
			cut := j.tap.CutOnSync(moment, writesOpenMessages)
			answer := j.await(0)(1)
			<-cut
			require.Equal(t, 1, answer.Parts[0].AttemptOf(0))

			j.trips()
			cut = j.tap.CutOnSync(moment, writesOpenMessages)
			j.ack(0, answer, 1, AckCompleted)
			<-cut
			require.Len(t, j.trips().With("settle"), 1, "the second attempt waits for the standbys")

			waiting := j.wait(0)
			cut = j.tap.CutOnSync(moment, writesOpenMessages)
			j.send("a")
			<-cut
			require.Equal(t, 1, waiting(2).Parts[0].AttemptOf(0))
			require.Equal(t, 3, j.number("select count(*) from waggle.segment"))
		})
	}
}

func TestAClaimThatFailsDoesNotFailItsPush(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	j.wait(0)
	conn := j.connect()
	_, err := conn.Exec(t.Context(), "alter table waggle.open_message add check (false)")
	require.NoError(t, err)

	j.send("a")
	require.Equal(t, 2, j.number("select count(*) from waggle.segment"))
	j.awaitPlainWake()
}

func (j *tapped) awaitPlainWake() {
	j.testBundle.await("a wake for all groups", func() bool {
		return slices.ContainsFunc(j.wakes.take(), func(wake PushWake) bool { return len(wake.Claimed) == 0 })
	})
}

func TestAPushDoesNotWaitForALockedGroup(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	answer := j.wait(0)
	release := j.holdGroups()

	j.send("a")
	require.Len(t, j.wakes.take()[0].Claimed, 1, "the partition is reserved")
	release()
	answer(1)
}

func TestPeersAreWokenForWhatTheSenderLeaves(t *testing.T) {
	t.Parallel()
	t.Run("its pop is full", func(t *testing.T) {
		j := newTapped(t, PerKey, 1)
		req := j.request(10)
		req.MaxBytes = 1
		answer := j.park(j.brokers[0], req)
		j.send("ab")
		require.Equal(t, numbered(1), payloads(<-answer))
		j.awaitPlainWake()
	})
	t.Run("its consumer does not return", func(t *testing.T) {
		j := newTapped(t, PerKey, 1)
		answer := j.wait(0)
		release := j.holdGroups()
		j.send("a")
		j.awaitLockWaiters(j.connect(), 1)
		j.sendTo("new", "b")
		release()
		answer(1)
		j.awaitPlainWake()
	})
}

func TestAWakeSkipsOnlyTheClaimedGroups(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	other := j.request(10)
	other.Group = "others"
	j.takeWith(1, other)
	waiting := j.park(j.brokers[1], other)
	here := j.wait(0)

	j.send("a")
	here(1)
	j.brokers[1].HandlePushWake(j.wakes.take()[0])
	require.Equal(t, numbered(1), payloads(<-waiting))
}

func TestThePollFindsTheLeasesAndRetriesOfPeers(t *testing.T) {
	t.Parallel()
	t.Run("a retry from before the long poll", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		j.send("a")
		j.ack(0, j.take(0, 1, 1), 1, AckRetry)
		j.poll()
		j.await(1)(1)
	})
	t.Run("a lease that ends before the next poll", func(t *testing.T) {
		j := newTapped(t, PerKey, 2)
		answer := j.wait(1)
		j.send("a")
		j.take(0, 1, 1)
		j.number("with aged as (update waggle.open_message set due_at = now() + interval '0.5s') select 0")
		j.poll()
		answer(1)
	})
}

func TestWithoutAMeshALongPollLooksForFreedMessages(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	j.stopPeriodicPolls(j.brokers...)
	j.send("aa")
	first := j.take(0, 10, 0)
	j.take(0, 10)

	j.ack(1, first, 0, AckCompleted)
	j.await(0)(1)
}

func TestDirectWritesTrimTheChangeLog(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]int{"claim": 1151, "ack": 1150} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 1)
			j.number(`with added as (
				insert into waggle.open_message_change
				select group_id, generate_series(3, $1::int), 0, last_id, '{}' from waggle.open_message_change
				where version = 2) select 0`, last)
			j.take(0, 1)
			j.trips()

			j.send("a")
			j.ack(0, j.await(0)(1), 1, AckCompleted)
			require.Empty(t, j.trips().With("write_change"))
			require.Equal(t, 129, j.number("select min(version) from waggle.open_message_change"))
		})
	}
}

func TestAFilterDoesNotRunInAFlush(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.configure(ConfigureGroupRequest{Filter: new("@.payload.n == 1")})
	j.take(0, 1)
	answer := j.wait(0)

	j.send("a")
	answer(1)
	require.Len(t, j.trips().With("direct_claim").Without("commit"), 1)
}

func TestTheEndOfALimitIsNotMissed(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	j.configure(ConfigureGroupRequest{MaxInFlight: new(2)})
	j.send("abc")
	leased := j.take(0, 10, 1, 2)
	j.take(0, 10)
	answer := j.wait(0)
	j.ack(1, leased, 1, AckCompleted)

	// Only the attempt that fails sees the limit end.
	cut := j.tap.CutOnSync(pgtest.BeforeServer, writesOpenMessages)
	j.ack(0, leased, 2, AckDLQ)
	<-cut
	answer(3)
}

func TestAnAckSurvivesALostConnectionAndNewOptions(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.send("a")
	answer := j.take(0, 1, 1)
	j.number("with changed as (update waggle.queue set version = version + 1) select 0")

	cut := j.tap.CutOnSync(pgtest.BeforeServer, writesOpenMessages)
	j.ack(0, answer, 1, AckCompleted)
	<-cut
}

func TestALargePushIsClaimedInAnOrdinaryRound(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	answer := j.park(j.brokers[0], j.request(100))
	j.rest()

	j.send(strings.Repeat("-", delivery.MaxDirectClaim+1))
	require.Len(t, payloads(<-answer), delivery.MaxDirectClaim+1)
	require.Empty(t, j.trips().With("direct_claim"))
}

func TestReservationsAreBounded(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	answer := j.park(j.brokers[0], j.request(100))
	j.rest()
	release := j.holdGroups()
	j.send("a")
	j.awaitLockWaiters(j.connect(), 1)
	j.wakes.take()

	for i := range dispatch.MaxReserved + 1 {
		j.sendTo(strconv.Itoa(i), "-")
	}
	plain := func(wake PushWake) bool { return len(wake.Claimed) == 0 }
	reserved := slices.DeleteFunc(j.wakes.take(), plain)
	release()
	<-answer
	require.LessOrEqual(t, len(reserved), dispatch.MaxReserved)
}
