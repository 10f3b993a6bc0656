package broker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/wiretap"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// In these tests, broker 0 has the long poll, and broker 1 takes the pushes.

var (
	lookTrip  = wiretap.Trip{"fence", "read_positions", "read_changes", "read_group"}
	claimTrip = wiretap.Trip{"fence", "flush_gate", "direct_lock", "direct_claim", "read_changes"}
)

// pushThroughPeer returns the wake of the push, and leaves no trips.
func (j *tapped) pushThroughPeer(keys string) PushWake {
	j.wakes.take()
	j.sendVia(1, "p", keys)
	j.trips()
	return j.wakes.take()[0]
}

// plainly returns the wake as an older peer sends it.
func plainly(wake PushWake) PushWake {
	wake.Message = Announcement{}
	return wake
}

func TestAnAnnouncedJobIsClaimedInOneTrip(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	waiting := j.wait(0)
	j.brokers[0].HandlePushWake(j.pushThroughPeer("a"))
	answer := waiting(1)
	require.Equal(t, wiretap.Trips{
		{"fence", "flush_gate", "direct_lock", "direct_claim", "read_bodies", "read_changes"},
	}, j.trips())

	waiting = j.wait(0)
	j.brokers[0].HandlePushWake(j.pushThroughPeer("a"))
	j.stillWaits(0)
	j.ack(0, answer, 1, AckCompleted)
	waiting(2)
}

func TestAPeersJobsAreClaimedWithoutALockAcrossTheNetwork(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	waiting := j.wait(0)
	j.brokers[0].HandlePushWake(j.pushThroughPeer("ab"))
	waiting(1, 2)
	require.Equal(t, wiretap.Trips{lookTrip, claimTrip}, j.trips())
}

func TestAClaimThatFindsNothingTakesNoLock(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	j.wait(0)
	wake := j.pushThroughPeer("a")
	j.take(1, 1, 1)
	j.trips()

	defer j.holdGroups()()
	j.brokers[0].HandlePushWake(plainly(wake))
	j.stillWaits(0)
	require.Equal(t, wiretap.Trips{lookTrip}, j.trips())
}

func TestAWrongAnnouncementTakesNothingWrongly(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Announcement){
		"from before a restore": func(a *Announcement) { a.Micros, a.Key = a.Micros-1, 0 },
		"of a later offset":     func(a *Announcement) { a.Offset += 100 },
		"of an earlier offset":  func(a *Announcement) { a.Offset-- },
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 2)
			waiting := j.wait(0)
			wake := j.pushThroughPeer("a")
			change(&wake.Message)
			j.brokers[0].HandlePushWake(wake)
			answer := waiting(1)

			waiting = j.wait(0)
			j.pushThroughPeer("ab")
			j.poll()
			waiting(3)
			j.ack(0, answer, 1, AckCompleted)
			j.take(0, 10, 2)
		})
	}
}

func TestAnAnnouncedJobThatCannotBeReadIsGivenBack(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	j.wait(0)
	wake := j.pushThroughPeer("a")
	j.number("with damaged as (update waggle.segment set format = 99 where base_offset = 1) select 0")

	j.brokers[0].HandlePushWake(wake)
	j.rest()
	require.Zero(t, j.number("select count(*) from waggle.open_message where leased"))
	require.Equal(t, 1, j.take(1, 1, 1).Parts[0].AttemptOf(0), "its sender has it cached")
}

func TestAnAnnouncedJobKeepsTheRulesOfOtherClaims(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]ConfigureGroupRequest{
		"filter": {Filter: new("@.payload.n != 1")},
		"pause":  {Paused: new(true)},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 2)
			j.configure(settings)
			j.take(0, 1)
			j.wait(0)
			j.brokers[0].HandlePushWake(j.pushThroughPeer("a"))
			j.stillWaits(0)
		})
	}
}

func TestAnAnnouncedClaimSurvivesALostConnection(t *testing.T) {
	t.Parallel()
	moments := map[string]pgtest.Moment{"not committed": pgtest.BeforeServer, "committed": pgtest.BeforeAnswer}
	for name, moment := range moments {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 2)
			waiting := j.wait(0)
			wake := j.pushThroughPeer("a")

			cut := j.tap.CutOnSync(moment, writesOpenMessages)
			j.brokers[0].HandlePushWake(wake)
			require.Equal(t, 1, waiting(1).Parts[0].AttemptOf(0))
			<-cut
		})
	}
}

// A pop that does not wait begins with a look. None of these may make it end empty.
func TestALookLeavesOtherWorkToARound(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*tapped){
		"a retry": func(j *tapped) { j.ack(1, j.take(1, 1, 1), 1, AckRetry) },
		"an expired lease": func(j *tapped) {
			j.take(1, 1, 1)
			j.number("with aged as (update waggle.open_message set due_at = now()) select 0")
		},
		"a replay": func(j *tapped) {
			j.ack(1, j.take(1, 1, 1), 1, AckDLQ)
			j.replay(1)
		},
		"a missing cursor": func(j *tapped) {
			j.number("with moved as (insert into waggle.log_start select id, 1 from waggle.partition) select 0")
			j.number("with deleted as (delete from waggle.cursor) select 0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTapped(t, PerKey, 2)
			j.sendVia(1, "p", "a")
			prepare(j)
			j.take(0, 1, 1)
		})
	}
}

func TestALookDoesNotClaimWhatIsOpenAsAReplay(t *testing.T) {
	j := newTapped(t, PerMessage, 1)
	j.send("--")
	j.submit(0, acksOf(j.take(0, 2, 1, 2), AckDLQ)...)
	seek := pg.Seek{Queue: pg.QueueName{Tenant: DefaultTenant, Name: "jobs"}, Group: "workers", Offset: new(int64(1))}
	_, err := j.brokers[0].db.SeekGroup(t.Context(), seek, pg.SeekPageSize)
	require.NoError(t, err)
	j.replay(2)

	j.take(0, 2, 1, 2)
	j.take(0, 10)
}

func TestALargeJobOfAPeerIsReadBeforeTheLock(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	waiting := j.park(j.brokers[0], j.request(8))
	j.rest()
	large := item("jobs", "p", 1)
	large.Payload = []byte(`"` + strings.Repeat("x", 200_000) + `"`)
	require.Equal(t, Queued, j.brokers[1].Push(t.Context(), DefaultTenant, "", []PushItem{large})[0].Status)
	j.trips()

	j.brokers[0].HandlePushWake(plainly(j.wakes.take()[0]))
	require.Len(t, payloads(<-waiting), 1)
	require.Equal(t, wiretap.Trips{lookTrip, claimTrip}, j.trips())
}

func TestARoundReadsSmallBodiesWithItsLock(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	j.configure(ConfigureGroupRequest{RatePerSecond: new(1000.0)})
	j.take(0, 1)
	waiting := j.wait(0)
	j.brokers[0].HandlePushWake(j.pushThroughPeer("a"))
	waiting(1)
	require.Empty(t, j.trips().With("read_bodies"))
}

func TestAnAckWithHistoryTakesOneTrip(t *testing.T) {
	t.Parallel()
	const completions = `select count(*) from waggle.message_history
		where state = 'completed' and ended_at >= started_at`
	start := func(t *testing.T) (*tapped, AckItem) {
		j := newTapped(t, PerKey, 1)
		j.configure(ConfigureGroupRequest{HistorySeconds: new(3600)})
		j.send("a")
		ack := j.ackOf(j.take(0, 1, 1), 1, AckCompleted)
		ack.Result = "7"
		j.trips()
		return j, ack
	}

	t.Run("applied", func(t *testing.T) {
		j, ack := start(t)
		require.True(t, j.submit(0, ack)[0].ResultStored)
		require.Equal(t, wiretap.Trips{
			{"fence", "flush_gate", "direct_lock", "direct_ack", "insert_history", "read_changes"},
		}, j.trips())
		require.Equal(t, 1, j.number(completions))
	})
	t.Run("refused", func(t *testing.T) {
		j, ack := start(t)
		j.number("with aged as (update waggle.open_message set due_at = now()) select 0")
		j.submit(0, ack)
		require.Len(t, j.trips().With("write_change"), 1, "an ordinary round decides, by the cached deadline")
		require.Equal(t, 1, j.number(completions))
	})
	t.Run("repeated", func(t *testing.T) {
		j, ack := start(t)
		cut := j.tap.CutOnSync(pgtest.BeforeAnswer, writesOpenMessages)
		require.True(t, j.submit(0, ack)[0].Success)
		<-cut
		require.Equal(t, 1, j.number(completions))
	})
}
