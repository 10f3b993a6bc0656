package admin

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// pushOld pushes messages that are an hour old.
func (j jobs) pushOld(partition string, ids ...string) {
	j.Helper()
	j.push(partition, ids...)
	j.exec(`update waggle.segment set created_at = created_at - interval '1 hour'
		where created_at > now() - interval '1 minute'`)
}

// requireDueLag checks the due lag of a group whose oldest message is an hour old.
func (j jobs) requireDueLag(group string, want time.Duration) {
	j.Helper()
	groups, err := j.reader.QueueGroups(j.Context(), j.tenant, "q")
	require.NoError(j, err)

	for _, g := range groups {
		if g.Name != group {
			continue
		}
		due := g.TimeLag
		if g.DueLag != nil {
			due = *g.DueLag
		}
		require.InDelta(j, time.Hour, g.TimeLag, float64(4*time.Minute), "the lag keeps its meaning")
		require.InDelta(j, want, due, float64(4*time.Minute), "due lag %v", due)
		require.Equal(j, want > laggingAfter, g.State == GroupLagging)
		return
	}
	j.Fatalf("no group %s", group)
}

func (j jobs) snooze(group string, item broker.AckItem) {
	j.Helper()
	item.Status, item.Delay = broker.AckRetry, new(time.Hour)
	j.ack(group, item)
}

func (j jobs) pauseTask(task string) {
	j.exec(`insert into waggle.task (queue_id, name, paused) select id, $2, true from waggle.queue where tenant = $1`,
		j.tenant, task)
}

func TestAJobThatSnoozesIsNotDue(t *testing.T) {
	t.Parallel()
	for _, delivery := range []broker.Delivery{broker.PerKey, broker.PerMessage, broker.PerPartition} {
		t.Run(fmt.Sprint(delivery), func(t *testing.T) {
			j := setupJobs(t, nil)
			j.pushOld("p", "a0")
			acks := j.pop("g", delivery)
			j.requireDueLag("g", time.Hour)

			j.snooze("g", acks["a0"])
			j.requireDueLag("g", 0)

			j.exec(`update waggle.open_message set due_at = now() - interval '20 minutes'`)
			j.exec(`update waggle.cursor set lease_expires_at = now() - interval '20 minutes' where lease is not null`)
			j.requireDueLag("g", 20*time.Minute)

			j.pushOld("p", "b1")
			j.requireDueLag("g", time.Hour)
		})
	}
}

func TestAJobThatRunsAfterADelayCountsFromItsLease(t *testing.T) {
	j := setupJobs(t, nil)
	j.pushOld("p", "a0")
	j.fail("g", j.pop("g", broker.PerKey)["a0"], "later", 0)
	j.requireDueLag("g", time.Hour)

	require.Len(t, j.pop("g", broker.PerKey), 1)
	j.requireDueLag("g", 0)
}

func TestOnlyJobsOfItsKeyWaitWithAJobThatIsNotDue(t *testing.T) {
	j := setupJobs(t, nil)
	j.pushOld("p", "b0", "a1", "c2", "a3", "a4", "c5")
	for _, group := range []struct {
		name     string
		delivery broker.Delivery
		want     time.Duration
	}{{"keys", broker.PerKey, 0}, {"messages", broker.PerMessage, time.Hour}} {
		acks := j.pop(group.name, group.delivery)
		j.ack(group.name, acks["b0"])
		j.fail(group.name, acks["a1"], "later", time.Hour)
		j.requireDueLag(group.name, time.Hour)

		j.snooze(group.name, acks["c2"])
		j.requireDueLag(group.name, group.want)
	}
}

func TestARetryDelayDoesNotExcuseTheRestOfAPartitionThatItBlocks(t *testing.T) {
	j := setupJobs(t, nil)
	j.pushOld("p", "a0", "b1")
	j.snooze("g", j.pop("g", broker.PerPartition)["a0"])
	j.requireDueLag("g", time.Hour)
}

func TestAReplayThatSnoozesIsNotDue(t *testing.T) {
	t.Parallel()
	for _, delivery := range []broker.Delivery{broker.PerKey, broker.PerPartition} {
		t.Run(fmt.Sprint(delivery), func(t *testing.T) {
			j := setupJobs(t, nil)
			j.pushOld("p", "a0")
			letter := j.pop("g", delivery)["a0"]
			letter.Status = broker.AckDLQ
			j.ack("g", letter)
			j.pushOld("other", "b0")
			j.snooze("g", j.pop("g", delivery)["b0"])

			_, err := j.broker.ReplayMany(t.Context(), broker.ReplayManyRequest{Tenant: j.tenant, Queue: "q"})
			require.NoError(t, err)
			j.exec(`update waggle.replay set replayed_at = now() - interval '30 minutes'`)
			j.requireDueLag("g", 30*time.Minute)

			acks := j.pop("g", delivery)
			require.Contains(t, acks, "a0")
			j.requireDueLag("g", 30*time.Minute)

			j.snooze("g", acks["a0"])
			j.requireDueLag("g", 0)
		})
	}
}

func TestJobsOfAPausedTaskAreNotDue(t *testing.T) {
	j := setupJobs(t, nil)
	j.pushOld("shared", "a0", "a1")
	j.pop("audit", broker.PerKey)
	j.pop(taskinfo.Group, broker.PerKey)
	j.exec(`update waggle.open_message set leased = false, due_at = null, task = 'mail'`)
	j.pushOld(taskinfo.Partition("mail"), "b0", "c1")
	j.pushOld(taskinfo.ValuePartition("mail", 63), "d0")
	j.requireBacklog(taskinfo.Group, Backlog{Due: 4, Held: 1})

	other := j
	other.bundle = &bundle{T: t, db: j.db, tenant: uuid.UUID{15: 2}, reader: j.reader} // sorts before the first
	other.push("p", "x0")
	other.pop(taskinfo.Group, broker.PerKey)
	other.pauseTask("mail")
	j.pauseTask("resize")
	j.requireDueLag(taskinfo.Group, time.Hour)

	j.pauseTask("mail")
	j.requireDueLag(taskinfo.Group, 0)
	j.requireBacklog(taskinfo.Group, Backlog{Held: 5})
	j.requireDueLag("audit", time.Hour)
	j.requireBacklog("audit", Backlog{Due: 4, Held: 1})

	j.exec(`update waggle.open_message set task = null`)
	j.requireDueLag(taskinfo.Group, time.Hour)
	j.requireBacklog(taskinfo.Group, Backlog{Due: 1, Held: 4})
}

func TestAPauseCoversThePartitionsThatItsTaskOwns(t *testing.T) {
	j := setupJobs(t, nil)
	j.push("p", "a0")
	j.ack(taskinfo.Group, j.pop(taskinfo.Group, broker.PerKey)["a0"])
	j.pushOld("renamed", "b0")
	j.pauseTask("a:b")

	for _, name := range []string{
		"task:a:b", "task.0:a:b", "task.9:a:b", "task.59:a:b", "task.63:a:b", "task.64:a:b", "task.07:a:b", "task.:a:b",
		"task:a", "tasks:a:b", "my task:a:b", "task:a:b\n", "a:b",
		taskinfo.BulkPartition("a:b", 0xaf), "task=af:a:b",
	} {
		j.exec(`update waggle.partition set name = $1 where name <> 'p'`, name)
		want := time.Hour
		if taskinfo.OwnerOf(name) == "a:b" {
			want = 0
		}
		t.Log(name)
		j.requireDueLag(taskinfo.Group, want)
	}
}

// setupJobsAt is setupJobs on a schema that ends with the given step.
func setupJobsAt(t *testing.T, step int) jobs {
	t.Parallel()
	url := pgtest.New(t, pgtest.Empty()).URL
	m, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	_, err = m.Up(t.Context(), step)
	require.NoError(t, err)
	m.Close(t.Context())

	return openJobs(t, url, nil)
}

func TestDueLagIsMeasuredWithoutTheTableOfTasks(t *testing.T) {
	j := setupJobsAt(t, migration.Ticks)
	j.pushOld("p", "a0")
	j.snooze(taskinfo.Group, j.pop(taskinfo.Group, broker.PerKey)["a0"])
	j.requireDueLag(taskinfo.Group, 0)
	j.requireBacklog(taskinfo.Group, Backlog{Held: 1})
}

func TestDueLagIsExportedBesideTheLag(t *testing.T) {
	j := setupJobs(t, nil)
	j.pushOld("p", "a0")
	j.snooze("g", j.pop("g", broker.PerKey)["a0"])

	c := NewLagCollector(j.db.MeasureLag, zap.NewNop()).WithDueLag(j.db)
	defer c.Close()
	<-c.refresh()

	text := scrape(t, c)
	require.Regexp(t, `waggle_admin_lag_seconds\{group="g".*\} 3\d\d\d`, text)
	require.Regexp(t, `waggle_admin_lag_due_seconds\{group="g".*\} 0\n`, text)
}
