package cli_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestReplaysRestartJobs(t *testing.T) {
	t.Parallel()
	runWithApps(t, map[string]func(taskApp){
		"forms": restartsInEveryForm, "others": restartsNoOtherJob, "moved": restartsInTheTargetQueue,
		"many": restartsManyJobs, "sought": restartsAJobThatIsAlsoSuspended, "refused": keepsTheStepsOfARefusedRestart,
		"imitated": restartsAJobWhoseKeyIsNoUUID, "locked": restartsUnderTheLockOfTheGroup,
	})
}

// failAfterAStep dead-letters the next job, and returns its run.
func (a taskApp) failAfterAStep() testkit.JobRun {
	a.Helper()
	run := a.next()
	run.Step("charge", `"ch_1"`)
	run.End(client.DeadLetter)
	return run
}

// newestLetter returns its ID.
func (a taskApp) newestLetter() string {
	a.Helper()
	letters, err := a.client.DeadLetters(a.Context(), client.DeadLetterQuery{Queue: a.queue})
	require.NoError(a, err)
	return letters[0].ID
}

func (a taskApp) steppedJobs() (count int) {
	a.Helper()
	const query = `select count(*) from waggle.stepped_job j join waggle.queue q on q.id = queue_id
		where name = $1 and steps + bytes > 0`
	conn := testkit.Connections(a.T, a.database, 1)[0]
	require.NoError(a, conn.QueryRow(a.Context(), query, a.queue).Scan(&count))
	return count
}

// From the second form on, the dead letter is a copy, whose idempotency key is not its message ID.
func restartsInEveryForm(a taskApp) {
	a.run(0, "queue configure QUEUE encryptionEnabled=true")
	a.submit("checkout")
	run := a.failAfterAStep()
	key := run.Key

	for _, form := range []string{
		"ID --scope queue", "ID --scope queue", "ID", "--queue QUEUE --all --scope queue", "--queue QUEUE --all",
		"--queue QUEUE --task checkout --scope queue", "--queue QUEUE --task checkout",
	} {
		replay := func(flags string) string {
			return a.run(0, "dlq replay "+strings.Replace(form, "ID", a.newestLetter(), 1)+flags)
		}
		replay(" --restart --dry-run")
		replay("")
		require.Equal(a, []string{"charge"}, run.StepNames(), form)
		a.failAfterAStep()

		require.Contains(a, replay(" --restart"), "without stored steps")
		require.Empty(a, run.StepNames(), form)
		require.Zero(a, a.steppedJobs(), form)
		run = a.failAfterAStep()
		require.Equal(a, key, run.Key)
	}
	require.Equal(a, 7, strings.Count(a.run(0, "audit --queue QUEUE --action dlq.replay --json"), `"restart": true`))

	retry := a.URL + "/api/v1/messages/" + run.Message.PartitionID + "/" + run.Message.TransactionID + "/retry"
	require.Equal(a, http.StatusBadRequest, testkit.Call(a, http.MethodPost, retry, `{"restart":7}`).Status)
	require.Contains(a, testkit.Call(a, http.MethodPost, retry, `{"restart":true}`).Body, `"restart":true`)
	require.Empty(a, run.StepNames())
}

func restartsNoOtherJob(a taskApp) {
	a.submit("checkout")
	other := a.failAfterAStep()
	a.submit("checkout")
	restarted := a.failAfterAStep()
	a.sql(`insert into waggle.job_step (queue_id, started_at, job, ordinal, sealed, name, kind, state, body)
		select (select id from waggle.queue where name = 'others.low'), now(), job, 1, false, name, kind, state, body
		from waggle.job_step where queue_id = (select id from waggle.queue where name = $1)`)

	a.run(0, "dlq replay --restart --scope group "+a.newestLetter())
	require.Empty(a, restarted.StepNames())
	require.Len(a, other.StepNames(), 1)
	restarted.Queue = "others.low"
	require.Len(a, restarted.StepNames(), 1, "the same key in another queue")

	// The message fails in another group, while its job has steps in the group tasks.
	for _, scope := range []string{"group", "queue"} {
		request := client.PopRequest{Queue: a.queue, Group: scope, Mode: "all", Batch: 1, Wait: true}
		got, err := a.client.Pop(a.Context(), request)
		require.NoError(a, err)
		require.Equal(a, other.Key, got.Messages[0].ID)
		ack := got.Messages[0].Ack()
		ack.Status = client.DeadLetter
		_, err = a.client.Ack(a.Context(), scope, ack)
		require.NoError(a, err)

		a.run(0, "dlq replay --restart --scope "+scope+" "+a.newestLetter())
		require.Len(a, other.StepNames(), 1, scope)
	}
}

func restartsInTheTargetQueue(a taskApp) {
	low := a
	low.queue = "moved.low"
	a.submit("checkout")
	first := a.failAfterAStep()
	a.run(0, "dlq replay --queue moved.low "+a.newestLetter())
	second := low.failAfterAStep()

	a.run(0, "dlq replay --restart --queue QUEUE "+low.newestLetter())

	require.Empty(a, first.StepNames())
	require.Empty(a, second.StepNames())
}

// There are more jobs than one transaction restarts.
func restartsManyJobs(a taskApp) {
	for range 55 {
		a.submit("checkout")
		a.failAfterAStep()
	}

	require.Contains(a, a.run(0, "dlq replay --queue QUEUE --all --scope group --restart"), "replayed 55 ")

	require.Zero(a, a.steppedJobs())
	const countCommits = `select count(distinct r.xmin::text) from waggle.replay r
		join waggle.queue q on q.id = r.queue_id where q.name = $1`
	var commits int
	conn := testkit.Connections(a.T, a.database, 1)[0]
	require.NoError(a, conn.QueryRow(a.Context(), countCommits, a.queue).Scan(&commits))
	require.Equal(a, 2, commits)
}

// A round stores steps under the group's lock.
func restartsUnderTheLockOfTheGroup(a taskApp) {
	a.submit("checkout")
	a.failAfterAStep()

	conns := testkit.Connections(a.T, a.database, 2)
	round, err := conns[0].Begin(a.Context())
	require.NoError(a, err)
	const lock = `select from waggle.consumer_group
		where queue_id = (select id from waggle.queue where name = $1) for no key update`
	_, err = round.Exec(a.Context(), lock, a.queue)
	require.NoError(a, err)

	replayed := make(chan error, 1)
	go func() {
		request := client.ReplayManyRequest{Queue: a.queue, Scope: "queue", Restart: true}
		_, err := a.client.ReplayDeadLetters(a.Context(), request)
		replayed <- err
	}()
	testkit.AwaitSQL(a.T, conns[1], fmt.Sprintf(`exists (select from pg_stat_activity
		where %d = any (pg_blocking_pids(pid)) and starts_with(query, '-- LockTaskGroups'))`, conns[0].PgConn().PID()))
	require.Equal(a, 1, a.steppedJobs())

	require.NoError(a, round.Rollback(a.Context()))
	require.NoError(a, <-replayed)
	require.Zero(a, a.steppedJobs())
}

func restartsAJobThatIsAlsoSuspended(a taskApp) {
	a.submit("checkout")
	a.failAfterAStep()
	a.run(0, "seek QUEUE --group tasks --to beginning")
	a.next().Suspend(stepinfo.KindSleep, "long", time.Hour)

	a.run(0, "dlq replay --restart --scope group "+a.newestLetter())

	require.Empty(a, a.next().StepNames(), "it is woken, because its wait is gone")
}

func restartsAJobWhoseKeyIsNoUUID(a taskApp) {
	item := client.Item{Queue: a.queue, TransactionID: "dlq:1", Headers: map[string]string{"waggle-first-id": "text"}}
	_, err := a.client.Push(a.Context(), []client.Item{item})
	require.NoError(a, err)
	require.Equal(a, "text", a.failAfterAStep().Key)

	a.run(0, "dlq replay --restart --scope group "+a.newestLetter())

	require.Zero(a, a.steppedJobs())
}

func keepsTheStepsOfARefusedRestart(a taskApp) {
	a.submit("checkout")
	run := a.failAfterAStep()
	a.sql(`update waggle.dead_letter set record_offset = -1
		where queue_id = (select id from waggle.queue where name = $1)`)

	require.Contains(a, a.run(1, "dlq replay --restart --scope group "+a.newestLetter()), "was not replayed")

	require.Len(a, run.StepNames(), 1)
}

func TestARestartIsRefusedBeforeFinalize(t *testing.T) {
	t.Parallel()
	url := testkit.StartCluster(t, pgtest.New(t).URL, 1)[0].URL
	a := taskApp{Shell: testkit.Shell{T: t, URL: url}, client: testkit.NewClient(t, url), queue: "q"}
	a.Run(0, "{}", "push q")
	got, err := a.client.Pop(t.Context(), client.PopRequest{Queue: "q", Group: "tasks", Mode: "all", Wait: true})
	require.NoError(t, err)
	ack := got.Messages[0].Ack()
	ack.Status = client.DeadLetter
	_, err = a.client.Ack(t.Context(), "tasks", ack)
	require.NoError(t, err)

	for _, form := range []string{a.newestLetter(), "--queue q --all", "--queue q --task t"} {
		require.Regexp(t, "restart is .*migrate finalize", a.run(1, "dlq replay --restart "+form))
	}
	require.NotEmpty(t, a.newestLetter())
}
