package job

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/removal"
	"waggle/pg"
)

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) queueName() pg.QueueName { return pg.QueueName{Tenant: f.tenant, Name: "q"} }

func (f *fixture) partitionID() (id int64) {
	require.NoError(f.t, f.env.DB.Pool().QueryRow(f.t.Context(), "select id from waggle.partition").Scan(&id))
	return id
}

func (f *fixture) purge() { f.must(f.env.Broker.PurgeQueue(f.t.Context(), f.tenant, "q")) }

func (f *fixture) seekTo(offset int64) {
	seek := pg.Seek{Queue: f.queueName(), Group: "g", Partition: &f.partition, Offset: &offset}
	f.must(f.env.DB.SeekGroup(f.t.Context(), seek, pg.SeekPageSize))
}

func (f *fixture) requireDropped(reason string, jobs ...string) {
	f.t.Helper()
	for _, job := range jobs {
		require.EqualValues(f.t, reason, f.status(job, jobinfo.Dropped).Reason, job)
	}
}

// removals take the first five jobs from the group, by the reason that they give.
var removals = map[string]func(*fixture){
	"purged": (*fixture).purge,
	"seek":   func(f *fixture) { f.seekTo(5) },
	"records_deleted": func(f *fixture) {
		for _, offset := range []int64{4, 5} {
			f.must(f.env.DB.DeleteRecords(f.t.Context(), f.env.DB.History(), f.partitionID(), offset))
		}
	},
	"retention": func(f *fixture) {
		f.options(map[string]any{"retentionEnabled": true, "retentionSeconds": 60})
		f.exec("update waggle.segment set created_at = created_at - interval '2 minutes'")
		fenced, _ := f.plane.Lead(f.t)
		f.must(fenced.Retention().Run(f.t.Context()))
	},
	"size_limit": func(f *fixture) {
		queues, err := f.env.DB.FindQueues(f.t.Context(), []pg.QueueName{f.queueName()})
		require.NoError(f.t, err)
		fenced, _ := f.plane.Lead(f.t)
		oldest := []pg.LogPrefix{{Partition: f.partitionID(), Below: 5}}
		_, _, err = fenced.DropPrefixes(f.t.Context(), queues[0], oldest)
		require.NoError(f.t, err)
	},
	"compacted": func(f *fixture) {
		f.options(map[string]any{"compaction": true})
		removal.Open(f.t, f.plane.URL, "q", "p").Remove(func(int64) bool { return true })
		f.peer().requireDropped("compacted", "d.unread")
	},
}

func TestARemovedJobIsDroppedWithItsReason(t *testing.T) {
	for reason, remove := range removals {
		for history, done := range map[int]jobinfo.State{0: jobinfo.Settled, 3600: jobinfo.Completed} {
			t.Run(fmt.Sprint(reason, " with history ", history), func(t *testing.T) {
				f := newFixture(t, broker.ConfigureGroupRequest{HistorySeconds: &history})
				f.push("a.retried", "b.done", "c.abandoned")
				jobs := f.pop("a.retried", "b.done", "c.abandoned")
				f.reject(jobs["a.retried"], broker.AckRetry, "", time.Hour)
				f.ack(jobs["b.done"])
				f.push("d.unread", "e.unread")

				remove(f)
				f.endWaits()
				f = f.peer() // without cached segments
				f.push("f.later")
				f.ack(f.pop("f.later")["f.later"])

				f.requireDropped(reason, "a.retried", "c.abandoned")
				if reason == "compacted" && history == 0 {
					f.status("d.unread", jobinfo.Settled) // such a group records no gaps
				} else {
					f.requireDropped(reason, "d.unread", "e.unread")
				}
				f.cancel("d.unread", jobinfo.Settled)
				require.Empty(t, f.status("b.done", done).Reason)
				f.status("f.later", done)
			})
		}
	}
}

func TestALeasedJobKeepsTheReasonOfItsRemoval(t *testing.T) {
	endLeases := map[string]func(*fixture){
		"seek":           func(f *fixture) { f.seekTo(0) },
		"delete cursors": func(f *fixture) { f.must(f.env.DB.DeleteGroup(f.t.Context(), f.queueName(), "g", false)) },
	}
	for _, reason := range []string{"purged", "records_deleted", "retention", "size_limit"} {
		for name, endLease := range endLeases {
			t.Run(reason+" and "+name, func(t *testing.T) {
				f := newFixture(t, withHistory)
				f.push("a", "b", "c", "d", "e")
				f.pop("a", "b", "c", "d", "e")

				removals[reason](f)
				endLease(f)
				f.requireDropped(reason, "a", "e")
			})
		}
	}
}

func TestAJobThatRunsAfterAllIsNotDropped(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a", "b", "c")
	f.seekTo(2)
	f.seekTo(3)
	f.seekTo(1)
	f = f.peer()
	jobs := f.pop("b", "c")
	f.purge()
	f.ack(jobs["b"], jobs["c"])

	f.requireDropped("seek", "a")
	f.status("b", jobinfo.Settled)
	f.status("c", jobinfo.Settled)
}

func TestAJobIsDroppedForAGroupThatStartsLater(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.must(f.env.DB.DeleteGroup(t.Context(), f.queueName(), "g", true))
	f.push("a")
	f.purge()
	require.NoError(t, f.configure(broker.ConfigureGroupRequest{}))
	f.requireDropped("purged", "a")
}

func TestARemovalWaitsForARoundThatReadsItsJobs(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("read", "unread")
	f.seekTo(0)
	round := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, round, "begin; select from waggle.consumer_group for no key update")

	purged := make(chan error, 1)
	go func() {
		_, err := f.env.Broker.PurgeQueue(t.Context(), f.tenant, "q")
		purged <- err
	}()
	testkit.AwaitSQL(t, round, "exists (select from pg_locks where pg_backend_pid() = any (pg_blocking_pids(pid)))")
	testkit.RunSQL(t, round, "update waggle.cursor set committed = 0; commit")

	require.NoError(t, <-purged)
	f.status("read", jobinfo.Settled)
	f.requireDropped("purged", "unread")
}

func TestDeletingTheQueueEndsAWait(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a")
	deleteQueue := func() bool {
		f.exec("delete from waggle.consumer_group; delete from waggle.partition; delete from waggle.queue")
		return false
	}

	status, err := f.Status(t.Context(), f.name("a"), Wait{For: time.Minute, Unless: deleteQueue})
	require.NoError(t, err)
	require.Equal(t, jobinfo.ReasonQueueDeleted, status.Reason)
}

func TestANewFilterDropsAnOpenJob(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a")
	f.reject(f.pop("a")["a"], broker.AckRetry, "", 0)
	require.NoError(t, f.configure(broker.ConfigureGroupRequest{Topics: &[]string{"other"}}))
	f.pop()
	f.requireDropped("filtered", "a")
}

func TestAFilterRemainsTheReasonAfterASeekBack(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{HistorySeconds: new(3600)})
	f.push("a")
	f.reject(f.pop("a")["a"], broker.AckRetry, "", 0)
	require.NoError(t, f.configure(broker.ConfigureGroupRequest{Topics: &[]string{"other"}}))
	f.pop()

	f.seekTo(0)
	f.pop()
	f.requireDropped("filtered", "a")
}

func TestRetentionLocksNoGroupOfAPartitionThatItSkips(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a")
	holder := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, holder, "begin; select from waggle.consumer_group for update")

	lock, err := os.ReadFile(testkit.Path(t, "pg/internal/dropped/lock_groups.sql"))
	require.NoError(t, err)
	remover := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, remover, "set lock_timeout = '5s'; select set_config('waggle.locked', '', false)")
	f.must(remover.Exec(t.Context(), string(lock), []int64{f.partitionID()}, []int64{1}, nil, nil))
}
