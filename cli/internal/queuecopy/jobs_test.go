package queuecopy_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// deployment is a broker process with its database.
type deployment struct {
	*client.Client
	url      string
	database *pgtest.Database
}

// deploy starts a broker whose encryption key repeats two characters. Without them, it has none.
func deploy(t *testing.T, key string) deployment {
	database := pgtest.New(t, pgtest.Finalized())
	settings := []string{
		"WAGGLE_ENCRYPTION_KEY=" + strings.Repeat(key, 32), "WAGGLE_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=1",
	}
	url := testkit.StartCluster(t, database.URL, 1, settings...)[0].URL
	return deployment{testkit.NewClient(t, url), url, database}
}

// move is the copy of one app's queue by the command.
type move struct {
	*testing.T
	from, to   deployment
	app, queue string
}

func TestCopyMovesUnfinishedJobs(t *testing.T) {
	t.Parallel()
	from, to, keyless := deploy(t, "ab"), deploy(t, "cd"), deploy(t, "")
	for app, test := range map[string]func(move){
		"retry":     aRetryKeepsItsKeyStepsAndDueTime,
		"delayed":   aDelayedJobKeepsItsKeyAndDueTime,
		"fired":     aJobThatWasDueOnBothSidesIsStoredOnce,
		"changed":   aRepeatedCopyTakesATimersNewHeadersAndTime,
		"suspended": aSuspendedJobContinues,
		"sleeping":  aSleepEndsAtTheTarget,
		"removed":   aSuspendedJobOutlastsItsMessage,
		"repeated":  aRepeatedCopyFollowsTheSource,
		"unique":    uniqueValuesStayTaken,
		"secret":    valuesStayEncrypted,
		"parent":    aJobThatWaitsForAChildIsRefused,
		"changing":  workThatAppearsDuringTheCopyIsReported,
		"firing":    aTimerThatFiresDuringTheCopyMovesOnce,
		"revived":   aJobThatRunsAgainAfterAnEarlierCopyIsRefused,
		"many":      manyJobsArePaged,
		"emptied":   aSuspendedJobOutlastsItsWholeLog,
		"tenant":    anotherTenantSeesNoWork,
		"mail":      messagesAreReceivedOnce,
		"racing":    aJobWithSeveralWaitsWakesForAMessage,
		"earlymail": aDelayedJobKeepsItsMessages,
		"undone":    aJobIsUndoneAtTheTarget,
		"notundone": aJobThatHasCompletedSinceIsNotUndone,
		"redone":    aRepeatedCopyForgetsUndoneSteps,
		"resent":    aRepeatedCopyFollowsForgottenSignals,
		"twosends":  aSignalThatBothSidesHaveBeenSentIsRefused,
		"restarted": aJobThatHasBeenRestartedIsRefused,
		"requeued":  aRestartedCopyThatHasNotRunIsRefused,
		"reended":   aRestartedJobThatHasEndedIsNoObstacle,
		"remailed":  aRestartedJobWithOnlyMessagesIsRefused,
		"bothran":   whatTheTargetHasAddedStays,
		"stepless":  aJobWithOnlyMessagesKeepsThem,
		"undoing":   anUndoingJobIsRefused,
		"keyless":   func(m move) { m.to = keyless; aTargetWithoutAKeyIsRefused(m) },
	} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			_, err := from.DeclareApp(t.Context(), app)
			require.NoError(t, err)
			test(move{t, from, to, app, app + ".normal"})
		})
	}
}

func (m move) copy(exitCode int, flags ...string) string {
	m.Helper()
	command := fmt.Sprintf("copy --skip-spool-check --from %s --to %s --queue %s", m.from.url, m.to.url, m.queue)
	return testkit.Shell{T: m.T, URL: m.from.url}.Run(exitCode, "", command+" "+strings.Join(flags, " "))
}

// submit sends a job whose transaction ID is its name.
func (m move) submit(name string, delay time.Duration) client.PushResult {
	results, err := m.from.Push(m.Context(), []client.Item{{
		Queue: m.queue, Partition: "p", TransactionID: name, Payload: fmt.Appendf(nil, `{ "<name>": %q }`, name),
		Headers: map[string]string{"waggle-task": "bill"}, Delay: delay,
	}})
	require.NoError(m, err)
	return results[0]
}

func (m move) next(side deployment) testkit.JobRun {
	m.Helper()
	return testkit.NextJobRun(m.T, side.Client, m.queue)
}

// start submits a job, and runs its first step at the source.
func (m move) start(name string) testkit.JobRun {
	m.submit(name, 0)
	run := m.next(m.from)
	run.Step("charge", `{"receipt": "<7>"}`)
	return run
}

func (m move) ref(name string) client.JobRef {
	return client.JobRef{Queue: m.queue, Group: "tasks", Partition: "p", TransactionID: name}
}

func (m move) status(side deployment, name string) *client.JobStatus {
	m.Helper()
	status, err := side.JobStatus(m.Context(), m.ref(name))
	require.NoError(m, err)
	return status
}

func (m move) signal(side deployment, name, value string) bool {
	stored, err := side.Signal(m.Context(), m.app, name, []byte(value))
	require.NoError(m, err)
	return stored
}

func (m move) steps(side deployment, key string) []client.JobStep {
	steps, err := side.JobSteps(m.Context(), m.queue, key)
	require.NoError(m, err)
	return steps
}

func (m move) requireNoJob() {
	m.Helper()
	got, err := m.to.Pop(m.Context(), client.PopRequest{Queue: m.queue, Group: "tasks", Delivery: client.PerKey})
	require.NoError(m, err)
	require.Nil(m, got)
}

func (m move) requireNotStarted() {
	m.Helper()
	_, err := m.to.Queue(m.Context(), m.queue)
	require.ErrorIs(m, err, client.ErrNotFound)
}

func (m move) open(side deployment) client.OpenMessage {
	m.Helper()
	page, err := side.Admin().OpenMessages(m.Context(), client.OpenMessageQuery{Queue: m.queue, Group: "tasks"})
	require.NoError(m, err)
	require.Len(m, page.Messages, 1)
	return page.Messages[0]
}

func aRetryKeepsItsKeyStepsAndDueTime(m move) {
	m.start("done").End(client.Completed)
	first := m.start("order")
	ack := first.Message.Ack()
	ack.Status, ack.DelayMs = client.AckFailed, new(time.Hour.Milliseconds())
	_, err := m.from.Ack(m.Context(), "tasks", ack)
	require.NoError(m, err)

	m.copy(0)
	m.requireNoJob()
	before, after := m.open(m.from), m.open(m.to)
	require.Equal(m, before.RetryAt, after.RetryAt)
	require.Equal(m, []int{1, 1}, []int{after.Attempt, after.Failures})

	ref := client.OpenMessageRef{Queue: m.queue, Group: "tasks", Partition: "p", Offset: after.Offset}
	require.NoError(m, m.to.Admin().RetryOpenMessage(m.Context(), ref))
	second := m.next(m.to)
	require.Equal(m, first.Key, second.Key)
	require.Equal(m, m.steps(m.from, first.Key), m.steps(m.to, second.Key))
}

func aDelayedJobKeepsItsKeyAndDueTime(m move) {
	pushed := m.submit("later", time.Hour)
	m.submit("cancelled-at-source", time.Hour)
	m.submit("cancelled-at-target", time.Hour)
	m.copy(0)

	_, err := m.from.CancelJob(m.Context(), m.ref("cancelled-at-source"))
	require.NoError(m, err)
	_, err = m.to.CancelJob(m.Context(), m.ref("cancelled-at-target"))
	require.NoError(m, err)
	m.copy(0)

	timers, err := m.to.ListTimers(m.Context(), m.queue, "", 0)
	require.NoError(m, err)
	require.Len(m, timers.Rows, 1)
	require.Equal(m, pushed.MessageID, timers.Rows[0].MessageID)
	require.Equal(m, m.status(m.from, "later"), m.status(m.to, "later"))

	// A copy that starts again has the timers once.
	_, err = m.to.DeleteQueue(m.Context(), m.queue)
	require.NoError(m, err)
	m.copy(0)
	timers, err = m.to.ListTimers(m.Context(), m.queue, "", 0)
	require.NoError(m, err)
	require.Len(m, timers.Rows, 2)
	require.Equal(m, client.JobDelayed, m.status(m.to, "later").State)
}

func aJobThatWasDueOnBothSidesIsStoredOnce(m move) {
	pushed := m.submit("later", time.Hour)
	m.copy(0)
	for _, side := range []deployment{m.from, m.to} {
		side.database.Administer(m.T, "update waggle.timer set due_at = now(), deliver_at = now(), updated_at = now() "+
			"where queue = '"+m.queue+"'")
		testkit.Eventually(m.T, "the timer fires", func() bool {
			return m.status(side, "later").State != client.JobDelayed
		})
	}

	m.copy(0)
	require.Equal(m, pushed.MessageID, m.next(m.to).Key)
	m.requireNoJob()
}

func aSuspendedJobContinues(m move) {
	m.signal(m.from, "early", `"first"`)
	first := m.start("order")
	first.Suspend(stepinfo.KindSignal, "paid", time.Hour)
	m.start("done").End(client.Completed)

	m.copy(0)
	m.requireNoJob()
	require.Equal(m, client.JobSuspended, m.status(m.to, "order").State)
	require.Equal(m, m.status(m.from, "order").DueAt, m.status(m.to, "order").DueAt)
	require.Equal(m, m.steps(m.from, first.Key), m.steps(m.to, first.Key))
	require.False(m, m.signal(m.to, "early", `"second"`))

	m.signal(m.to, "paid", "true")
	second := m.next(m.to)
	require.Equal(m, first.Key, second.Key)
	require.Equal(m, first.Message.DeliveryAttempt, second.Message.DeliveryAttempt)
	require.JSONEq(m, "true", string(second.Wait(stepinfo.KindSignal, "paid", time.Hour).Value))
	require.JSONEq(m, `"first"`, string(second.Wait(stepinfo.KindSignal, "early", time.Hour).Value))
	m.requireNoJob()
}

func aSleepEndsAtTheTarget(m move) {
	first := m.start("order")
	nap := first.Suspend(stepinfo.KindSleep, "nap", 2*time.Second)
	m.copy(0)

	second := m.next(m.to)
	require.Equal(m, first.Key, second.Key)
	ended := second.Wait(stepinfo.KindSleep, "nap", time.Hour)
	require.Equal(m, stepinfo.Completed, ended.State)
	require.Equal(m, nap.DueAt, ended.DueAt)
}

// expire moves the start of the source's log, as retention does.
func (m move) expire(before int) {
	m.from.database.Administer(m.T, fmt.Sprintf(`insert into waggle.log_start (partition_id, live_offset)
		select p.id, %d from waggle.partition p join waggle.queue q on q.id = p.queue_id where q.name = '%s'`,
		before, m.queue))
}

func aSuspendedJobOutlastsItsWholeLog(m move) {
	m.start("order").Suspend(stepinfo.KindSignal, "paid", time.Hour)
	m.expire(1)

	for range 2 {
		m.copy(0)
		require.Equal(m, client.JobSuspended, m.status(m.to, "order").State)
	}
}

func aSuspendedJobOutlastsItsMessage(m move) {
	first := m.start("order")
	first.Suspend(stepinfo.KindSignal, "paid", time.Hour)
	m.start("done").End(client.Completed)
	m.submit("new", 0)
	m.expire(2)

	require.Regexp(m, m.queue+` +2 +1 +\w{16} +1 +0 +0`, m.copy(0))
	require.Equal(m, "new", m.next(m.to).Message.TransactionID)
	m.requireNoJob()

	m.signal(m.to, "paid", "true")
	second := m.next(m.to)
	require.Equal(m, first.Key, second.Key)
	require.Equal(m, first.Message.Data, second.Message.Data)
	require.Equal(m, first.Message.Headers, second.Message.Headers)
	require.Equal(m, []string{"charge", "paid"}, second.StepNames())
}

func aRepeatedCopyFollowsTheSource(m move) {
	m.start("ends").Suspend(stepinfo.KindSignal, "end", time.Hour)
	m.start("goes-on").Suspend(stepinfo.KindSignal, "go", time.Hour)
	m.start("stays").Suspend(stepinfo.KindSignal, "never", time.Hour)
	m.copy(0)

	m.signal(m.from, "end", "1")
	m.next(m.from).End(client.Completed)
	m.signal(m.from, "go", "2")
	run := m.next(m.from)
	run.Step("ship", "3")
	run.Suspend(stepinfo.KindSignal, "arrived", 2*time.Hour)
	require.NotContains(m, m.copy(0), "ahead")

	m.requireNoJob()
	require.Equal(m, client.JobCancelled, m.status(m.to, "ends").State)
	require.Equal(m, client.JobSuspended, m.status(m.to, "stays").State)
	require.Equal(m, m.status(m.from, "goes-on").DueAt, m.status(m.to, "goes-on").DueAt)
	require.Equal(m, m.steps(m.from, run.Key), m.steps(m.to, run.Key))
}

func uniqueValuesStayTaken(m move) {
	submit := func(side deployment, value string, delay time.Duration) (duplicate bool) {
		job := client.UniqueJob{
			Queue: m.queue, Unique: value, DelayMs: delay.Milliseconds(),
			Headers: map[string]string{"waggle-task": "bill"},
		}
		_, duplicate, err := side.SubmitUnique(m.Context(), job)
		require.NoError(m, err)
		return duplicate
	}
	submit(m.from, "ended", 0)
	m.next(m.from).End(client.Completed)
	submit(m.from, "suspended", 0)
	m.next(m.from).Suspend(stepinfo.KindSleep, "nap", time.Hour)
	submit(m.from, "unread", 0)
	submit(m.from, "delayed", time.Hour)

	m.copy(0)
	_, err := m.to.DeleteQueue(m.Context(), m.queue)
	require.NoError(m, err)
	m.copy(0)

	for _, value := range []string{"suspended", "unread", "delayed"} {
		require.True(m, submit(m.to, value, 0), value)
	}
	require.False(m, submit(m.to, "ended", 0))
}

func (m move) encrypt(queue string) {
	configuration := client.Configuration{Queue: queue, Options: map[string]any{"encryptionEnabled": true}}
	_, err := m.from.Configure(m.Context(), configuration)
	require.NoError(m, err)
}

func valuesStayEncrypted(m move) {
	m.encrypt(m.queue)
	m.signal(m.from, "early", `"secret"`)
	first := m.start("order")
	first.Wait(stepinfo.KindSignal, "early", time.Hour)
	first.Suspend(stepinfo.KindSleep, "nap", time.Hour)
	m.submit("later", time.Hour)

	m.copy(0)
	require.Equal(m, m.steps(m.from, first.Key), m.steps(m.to, first.Key))

	conn, err := pgx.Connect(m.Context(), m.to.database.URL)
	require.NoError(m, err)
	defer func() { _ = conn.Close(context.WithoutCancel(m.Context())) }()
	const ofQueue = "queue_id = (select id from waggle.queue where name = 'secret.normal')"
	for _, rows := range []string{
		"job_step where body <> '' and " + ofQueue, "replay where " + ofQueue, "signal where app = 'secret'",
		"timer where queue = 'secret.normal'",
	} {
		var sealed bool
		require.NoError(m, conn.QueryRow(m.Context(), "select bool_and(sealed) from waggle."+rows).Scan(&sealed), rows)
		require.True(m, sealed, rows)
	}
}

func aTargetWithoutAKeyIsRefused(m move) {
	m.encrypt(m.app + ".high")
	m.signal(m.from, "early", `"secret"`)
	require.Contains(m, m.copy(1), "the target has no encryption key")
	m.requireNotStarted()
}

func aJobThatWaitsForAChildIsRefused(m move) {
	run := m.start("order")
	run.Suspend(stepinfo.KindRun, "ship", 0)
	require.Contains(m, m.copy(1), `job `+run.Key+` waits for its child "ship"`)
	m.requireNotStarted()

	_, err := m.from.CancelJob(m.Context(), m.ref("order"))
	require.NoError(m, err)
	m.copy(0)
}
