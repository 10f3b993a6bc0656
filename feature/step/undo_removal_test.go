package step

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
	"waggle/pg"
)

var scopes = map[string]broker.ReplayScope{"group": broker.ScopeGroup, "queue": broker.ScopeQueue}

// emptyLog removes the messages as retention does.
func (f *fixture) emptyLog(j delivered) {
	f.must(f.env.DB.EmptyQueue(f.t.Context(), f.placeOf(j).Queue, time.Hour))
}

func TestRetentionKeepsNoJobFromBeingUndone(t *testing.T) {
	f := newFixture(t)
	j := f.charge(f.start("1"))
	f.fail(j, 1, "timeout")
	f.emptyLog(j)

	peer := f.peer(nil)
	peer.fail(peer.pop("1"), 1, "declined")
	peer.undoCharge(peer.pop("1"))
	require.Equal(t, 1, f.count("dead_letter where error = 'declined'"))
}

func TestRetentionDuringTheFirstAttemptKeepsNoJobFromBeingUndone(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"retries", "delivery limit", "cancelled and failed", "cancelled after a crash"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.charge(f.start("1"))
			f.emptyLog(j)

			peer := f.peer(nil)
			jobEndings[name].end(peer, j)
			peer.undoCharge(peer.pop("1"))
		})
	}
}

func TestAJobWhoseMessageIsGoneBeforeItsStepsEndsWithoutItsUndos(t *testing.T) {
	f := newFixture(t)
	failed, cancelled := f.start("1"), f.start("2")
	f.emptyLog(failed)
	f.charge(failed)
	f.cancel(f.charge(cancelled), jobinfo.Cancelling)

	f.fail(failed, 0, "declined")
	f.fail(cancelled, 0, "")
	f.popNothing()
	require.Zero(t, f.count("open_message")+f.count("job_step where kind = 'undoing'"))
	require.Equal(t, 1, f.count("message_history where state = 'dropped'"))
	require.Equal(t, 1, f.count("message_history where state = 'cancelled'"))
}

func TestARemovedUndoingJobGoesOnAfterItsReplay(t *testing.T) {
	t.Parallel()
	for name, remove := range removals {
		for scopeName, scope := range scopes {
			if name == "group" && scope == broker.ScopeGroup {
				continue
			}
			t.Run(name+", "+scopeName, func(t *testing.T) {
				f := newFixture(t)
				f.fail(f.charge(f.start("1")), 0, "declined")
				j := f.pop("1")
				f.undo(j, "charge", 1)

				remove(f)
				require.Equal(t, 1, f.count("dead_letter"))
				if name != "group" {
					require.False(t, f.status(j, jobinfo.DeadLettered).Undoing)
				}

				f.replay(scope)
				replayed := f.as(f.tenant).popFrom(normal)
				j = replayed[len(replayed)-1]
				require.Equal(t, []string{"reserve"}, f.undoing(j).Undos)
				f.undo(j, "reserve", 0)
				require.Equal(t, "declined", f.status(j, jobinfo.DeadLettered).LastError)
			})
		}
	}
}

func TestAnUndoingJobGoesOnAfterASeekBack(t *testing.T) {
	t.Parallel()
	for name, seeks := range map[string]func(*fixture){
		"back": (*fixture).seekBack,
		"ahead and back": func(f *fixture) {
			removals["seek"](f)
			f.seekBack()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.charge(f.start("1"))
			jobEndings["cancelled and failed"].end(f, j)

			seeks(f)
			require.True(t, f.status(j, jobinfo.Unread).Undoing)
			f.undoCharge(f.pop("1"))
			f.status(j, jobinfo.Cancelled)
			require.Zero(t, f.count("dead_letter"))
		})
	}
}

func TestAnOriginalIsUndoneWithTheStepsOfItsCopy(t *testing.T) {
	f := newFixture(t)
	f.ack(f.start("1"), broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)
	f.charge(f.pop("1"))
	f.seekBack()

	f.ack(f.popFrom(normal)[0], broker.AckDLQ, "")
	f.undoCharge(f.pop("1"))
}

func TestAFailedUndoOfAnUnreadJobIsReported(t *testing.T) {
	f := newFixture(t)
	f.start("0")
	j := f.charge(f.start("1"))
	f.seekBack()
	f.cancel(j, jobinfo.Cancelling)

	for range 2 {
		j.ack.Lease = ""
		j.ack.Status = broker.AckDLQ
		require.Empty(t, f.tryAck(j.ack).Error)
	}
	f.status(j, jobinfo.DeadLettered)
	f.pop("0")
}

func TestAJobThatIsBothOpenAndSuspendedIsUndoneOnce(t *testing.T) {
	f := newFixture(t)
	j := f.charge(f.start("1"))
	f.await(j, signalWait("go"))
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.cursor set committed = -1, attempt_offset = -1`)
	f = f.peer(nil)
	f.pop("1")
	f.expireLeases()

	f.cancel(j, jobinfo.Cancelling)
	require.Equal(t, 1, f.count("replay where due_at is null"))
	f.undoCharge(f.pop("1"))
	f.status(j, jobinfo.Cancelled)
	require.Zero(t, f.count("replay"))
}

func TestAReplayRunsTheUndoneStepsAgain(t *testing.T) {
	t.Parallel()
	for name, scope := range scopes {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.charge(f.start("1"))
			f.store(j, undoable("ship"))
			f.fail(j, 0, "first")
			f.fail(f.pop("1"), 0, "no courier")
			f.undoCharge(f.pop("1"))
			require.Equal(t, 1, f.count("job_step where name = 'ship' and ordinal = 2"))
			require.Equal(t, 1, f.count(`stepped_job where steps = 2 and bytes = length('1"ship result"')`))

			// A deploy has taken the undo of reserve away.
			f.replay(scope)
			j = f.pop("1")
			require.Equal(t, []string{"log", "ship"}, f.readNames(j))
			require.Equal(t, "2", string(f.store(j, stepOf("reserve", "2")).Value))
			f.store(j, undoable("charge"))
			require.Equal(t, []string{"log", "ship", "reserve", "charge"}, f.readNames(j))

			f.fail(j, 0, "second")
			j = f.pop("1")
			require.Equal(t, []string{"charge", "ship"}, f.undoing(j).Undos)
			f.undo(j, "charge", 1)
			f.undo(j, "ship", 0)
			require.Equal(t, "second", f.status(j, jobinfo.DeadLettered).LastError)
			require.Equal(t, []string{"log", "reserve"}, f.readNames(j))
		})
	}
}

func TestARestartForgetsAnUndoing(t *testing.T) {
	t.Parallel()
	for name, scope := range scopes {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.fail(f.charge(f.start("1")), 0, "declined")
			removals["seek"](f)

			request := broker.ReplayManyRequest{Tenant: f.tenant, Queue: normal, Scope: scope, Restart: true}
			f.must(f.env.Broker.ReplayMany(t.Context(), request))
			j := f.pop("1")
			require.Empty(t, f.read(j))
			f.ack(j, broker.AckCompleted, "")
			f.status(j, jobinfo.Completed)
		})
	}
}

func TestTheMarkOfAJobWithoutPendingUndosLetsItEnd(t *testing.T) {
	f := newFixture(t)
	f.fail(f.charge(f.start("1")), 0, "declined")
	f.exec("delete from waggle.job_step where kind = '" + string(stepinfo.KindUndo) + "'")

	j := f.pop("1")
	f.fail(j, 0, "nothing to undo")
	require.Equal(t, "declined", f.status(j, jobinfo.DeadLettered).LastError)
}

func TestAJobWithATieredBodyIsUndone(t *testing.T) {
	t.Parallel()
	// A request by the job's ID would read its body first.
	cancel := func(f *fixture, j delivered) {
		f.must(f.env.Broker.CancelJob(pg.OneHistory(f.t.Context()), f.placeOf(j)))
	}
	cases := map[string]struct {
		// before runs while the body is in the database.
		before, end func(f *fixture, j delivered)
		state       jobinfo.State
	}{
		"retries": {state: jobinfo.DeadLettered, end: jobEndings["retries"].end},
		"delivery limit": {
			state: jobinfo.DeadLettered, before: jobEndings["delivery limit"].end, end: func(*fixture, delivered) {},
		},
		"cancelled and expired": {
			state: jobinfo.Cancelled, before: cancel, end: func(f *fixture, _ delivered) { f.expireLeases() },
		},
		"cancelled when unread": {
			state: jobinfo.Cancelled, before: func(f *fixture, _ delivered) { f.seekBack() }, end: cancel,
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.charge(f.start("1"))
			if c.before != nil {
				c.before(f, j)
			}
			cold := f.coldPeer()

			c.end(cold, j)
			var jobs []delivered
			testkit.Eventually(t, "the job", func() bool {
				jobs = cold.popFrom(normal)
				return len(jobs) > 0
			})
			cold.undoCharge(jobs[0])
			cold.status(j, c.state)
			cold.popNothing()
		})
	}
}

// coldPeer moves the bodies to an object store, and returns a broker that has none in memory.
func (f *fixture) coldPeer() *fixture {
	objects := memstore.New()
	tiered.Move(f.t, f.URL, objects, normal)
	return openFixture(f.t, f.URL, nil, func(c *broker.Config) { c.Objects = tiered.NewReader(f.t, objects) })
}

func TestUndoingJobsStayWithinTheLimitOfReplays(t *testing.T) {
	f := newFixture(t)
	f.configure(broker.ConfigureGroupRequest{MaxOpen: new(1000)})
	j := f.start("1")
	const limit = 12_000
	f.wakeCopies(limit, "2")
	f.exec(asLetters)
	f.openAll(limit)

	f.ack(f.charge(j), broker.AckDLQ, "")
	require.Equal(t, limit+1, f.count("replay"))
	require.True(t, f.status(j, jobinfo.Ready).Undoing)
}

func (f *fixture) readNames(j delivered) (names []string) {
	f.t.Helper()
	for _, step := range f.read(j) {
		names = append(names, step.Name)
	}
	return names
}

func TestAGroupThatIsCreatedAgainUndoesItsJobs(t *testing.T) {
	f := newFixture(t)
	f.charge(f.start("1"))
	removals["group"](f)

	f.fail(f.as(f.tenant).pop("1"), 0, "before it has read its steps")
	f.undoCharge(f.pop("1"))
}

func TestARoundCopiesOnlySomeOfManyLargeBodies(t *testing.T) {
	f := newFixture(t)
	jobs := make([]delivered, 40)
	for i := range jobs {
		jobs[i] = f.start(strings.Repeat("1", 1<<20))
		f.store(jobs[i], undoable("charge"))
	}
	f.seekBack() // takes their copies away
	for popped := 0; popped < len(jobs); {
		for _, j := range f.popFrom(normal) {
			f.cancel(j, jobinfo.Cancelling)
			popped++
		}
	}
	f.expireLeases()

	require.Empty(t, f.popBatch(normal, 1, "unknown"))
	require.Equal(t, len(jobs), f.count("job_step where kind = 'undoing'"))
	require.Less(t, f.count("replay"), len(jobs))
}

func TestAJobThatIsReadAgainAndUndoneLeavesNoLetterOfASeek(t *testing.T) {
	f := newFixture(t)
	f.await(f.charge(f.start("1")), sleep("nap"))
	removals["seek"](f)
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.cursor set committed = -1, attempt_offset = -1`)
	f = f.peer(nil)

	jobEndings["cancelled and failed"].end(f, f.pop("1"))
	f.undoCharge(f.pop("1"))
	require.Zero(t, f.count("dead_letter"))
}
