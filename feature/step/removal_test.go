package step

import (
	"os"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
)

// removals make a dead letter of a suspended job.
var removals = map[string]func(f *fixture){
	"seek": func(f *fixture) {
		seek := broker.SeekRequest{Tenant: f.tenant, Queue: normal, Group: "tasks", ToEnd: true}
		f.must(f.env.Broker.Seek(f.t.Context(), seek))
	},
	"purge": func(f *fixture) { f.must(f.env.Broker.PurgeQueue(f.t.Context(), f.tenant, normal)) },
	"group": func(f *fixture) {
		f.must(f.env.Broker.DeleteGroup(f.t.Context(), f.tenant, "tasks", new(normal), true))
	},
}

func TestARemovedJobContinuesAfterItsReplay(t *testing.T) {
	t.Parallel()
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.start("1")
			f.await(j, signalWait("paid"))

			remove(f)
			require.Equal(t, 1, f.count("dead_letter where position('suspended job' in error) > 0"))
			if name != "group" {
				f.status(j, jobinfo.DeadLettered)
			}
			f.send("paid", "7")
			f.follow()
			f.exec("delete from waggle.signal")

			f.replay(broker.ScopeQueue)
			replayed := f.as(f.tenant).popFrom(normal)
			require.NotEmpty(t, replayed)
			require.Equal(t, j.Key, replayed[len(replayed)-1].Key)
			require.Equal(t, "7", string(f.store(replayed[len(replayed)-1], signalWait("paid")).Value))
		})
	}
}

func TestDeletingAQueueDeletesOnlyItsSteps(t *testing.T) {
	f := newFixture(t)
	other := f.as(uuid.New())
	f.await(f.start("1"), sleep("nap"))
	other.await(other.start("1"), sleep("nap"))

	f.must(f.env.Broker.DeleteQueue(t.Context(), f.tenant, normal))
	for _, table := range []string{"replay", "job_step", "stepped_job"} {
		require.Equal(t, 1, f.count(table), table)
	}
}

func TestManySuspendedJobsAreRemovedInBatches(t *testing.T) {
	t.Parallel()
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			other := f.as(uuid.New())
			f.await(f.start("1"), sleep("nap"))
			f.clone("checkout", 5100, "'infinity'")
			other.await(other.start("1"), sleep("nap"))

			seek := broker.SeekRequest{Tenant: f.tenant, Queue: normal, Group: "tasks", Partition: new("none")}
			_, err := f.env.Broker.Seek(t.Context(), seek)
			require.Error(t, err)
			require.Zero(t, f.count("dead_letter"))

			remove(f)
			require.Equal(t, 1, f.count("replay"))
			require.Equal(t, 5101, f.count("dead_letter"))
			require.Equal(t, 101, f.count(`dead_letter
				where xmin::text = (select d.xmin::text from waggle.dead_letter d order by d.id desc limit 1)`))
		})
	}
}

func (f *fixture) seekBack() {
	seek := broker.SeekRequest{Tenant: f.tenant, Queue: normal, Group: "tasks", At: time.Unix(1, 0)}
	f.must(f.env.Broker.Seek(f.t.Context(), seek))
}

func TestAJobThatIsReadAgainAndSuspendedLeavesNoDeadLetter(t *testing.T) {
	f := newFixture(t)
	f.await(f.start("1"), signalWait("go"))
	removals["seek"](f)
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.cursor set committed = -1, attempt_offset = -1`)
	require.Equal(t, 1, f.count("dead_letter"))

	f.await(f.peer(nil).pop("1"), signalWait("go"))
	require.Zero(t, f.count("dead_letter"))
}

func TestCancellingEndsAJobThatIsBothOpenAndSuspended(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.await(j, signalWait("go"))
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.cursor set committed = -1, attempt_offset = -1`)
	again := f.peer(nil).pop("1")

	f.must(f.jobs.Cancel(t.Context(), f.name(j)))
	require.False(t, f.suspend(again, "go"))
	f.status(j, jobinfo.Cancelled)
	require.Zero(t, f.count("replay"))
}

func TestStepsStayWithTheLastOfAJobsCopies(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	j := f.start("1")
	f.ack(j, broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)
	f.store(f.pop("1"), sleep("nap"))
	f.seekBack()
	both := f.popFrom(normal)
	f.await(both[0], sleep("nap"))
	require.Len(t, f.status(j, jobinfo.Suspended).Steps, 1)

	f.await(both[1], sleep("nap"))
	f.must(f.jobs.Cancel(t.Context(), f.name(both[1])))
	f.exec("delete from waggle.message_history")
	f.age("25 hours")
	_, _, err := f.Expire(t.Context(), fenced)
	require.NoError(t, err)
	require.Equal(t, 1, f.count("job_step"))
}

func TestAJobWhoseMessageIsGoneIsToldThatItCannotWait(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, sleep("nap"))
	f.must(f.env.Broker.PurgeQueue(t.Context(), f.tenant, normal))

	_, err := f.Suspend(t.Context(), j.Holder, "nap")
	require.ErrorIs(t, err, errRemoved)
}

func TestADowngradeRecordsTheEndOfASuspendedJob(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.await(j, sleep("nap"))
	down, err := os.ReadFile("../../pg/schema/steps/down/0032_steps.sql")
	require.NoError(t, err)

	f.exec(string(down))
	f.exec(string(down))
	f.exec("delete from waggle.schema_step where version = 32")
	f.peer(nil).status(j, jobinfo.DeadLettered)
	require.Equal(t, 1, f.count("dead_letter"))
}
