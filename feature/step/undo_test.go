package step

import (
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func undoable(name string) Request {
	request := stepOf(name, `"`+name+` result"`)
	request.Undo = true
	return request
}

// charge gives a job the steps reserve, log and charge. All but log have an undo.
func (f *fixture) charge(j delivered) delivered {
	f.t.Helper()
	f.store(j, undoable("reserve"))
	f.store(j, stepOf("log", "1"))
	f.store(j, undoable("charge"))
	return j
}

func (f *fixture) tryAck(ack broker.AckItem) broker.AckResult {
	return f.env.Broker.Ack(f.t.Context(), f.tenant, taskinfo.Group, []broker.AckItem{ack})[0]
}

// failureOf returns the ack of a task that has some retries and no back-off.
func failureOf(j delivered, retries int, text string) broker.AckItem {
	j.ack.Status, j.ack.Error, j.ack.RetryLimit, j.ack.Delay = broker.AckFailed, text, &retries, new(time.Duration)
	return j.ack
}

func (f *fixture) fail(j delivered, retries int, text string) {
	f.t.Helper()
	require.Empty(f.t, f.tryAck(failureOf(j, retries, text)).Error)
}

// crash lets the one job expire until it reaches the delivery limit of an app.
func (f *fixture) crash() {
	f.t.Helper()
	for range 4 {
		f.expireLeases()
		f.pop("1")
	}
	f.expireLeases()
}

func (f *fixture) cancel(j delivered, want jobinfo.State) {
	f.t.Helper()
	state, err := f.jobs.Cancel(f.t.Context(), f.name(j))
	require.NoError(f.t, err)
	require.Equal(f.t, want, state)
}

func (f *fixture) undoing(j delivered) stepinfo.Undoing {
	f.t.Helper()
	undoing, err := f.ReadUndoing(f.t.Context(), f.tenant, normal, j.Key)
	require.NoError(f.t, err)
	return undoing
}

func (f *fixture) undo(j delivered, name string, pending int) {
	f.t.Helper()
	left, err := f.StoreUndo(f.t.Context(), j.Holder, name, time.Second)
	require.NoError(f.t, err)
	require.Equal(f.t, pending, left)
}

// undoCharge requires that the job of charge is undoing, and undoes it.
func (f *fixture) undoCharge(j delivered) {
	f.t.Helper()
	require.Equal(f.t, []string{"charge", "reserve"}, f.undoing(j).Undos)
	f.undo(j, "charge", 1)
	f.undo(j, "reserve", 0)
}

// timeline returns the kind, name and state of each step in a status.
func timeline(status *job.Status) (steps []string) {
	for _, step := range status.Steps {
		steps = append(steps, string(step.Kind)+" "+step.Name+" "+string(step.State))
	}
	return steps
}

func TestAFailedJobIsUndoneBeforeItEnds(t *testing.T) {
	f := newFixture(t)
	j := f.charge(f.start("1"))
	require.Len(t, f.read(j), 3)
	require.Len(t, f.status(j, jobinfo.Leased).Steps, 3)
	f.fail(j, 1, "timeout")
	require.False(t, f.status(j, jobinfo.Ready).Undoing)

	last := failureOf(f.pop("1"), 1, "declined")
	last.Result = `{"type":"Declined"}`
	require.Empty(t, f.tryAck(last).Error)
	require.True(t, f.status(j, jobinfo.Ready).Undoing)
	require.Zero(t, f.count("dead_letter"))

	j = f.pop("1")
	require.Equal(t, []int{3, 2}, []int{j.attempt, j.uncounted})
	undoing := f.undoing(j)
	require.False(t, undoing.Cancelled)
	require.Len(t, undoing.Steps, 3)
	require.JSONEq(t, `"charge result"`, string(undoing.Steps[2].Value))

	f.undo(j, "charge", 1)
	f.undo(j, "charge", 1)
	require.Equal(t, []string{"reserve"}, f.undoing(j).Undos)
	undos := timeline(f.status(j, jobinfo.Leased))[3:]
	require.Equal(t, []string{"undo charge completed", "undo reserve waiting"}, undos)

	f.undo(j, "reserve", 0)
	status := f.status(j, jobinfo.DeadLettered)
	require.False(t, status.Undoing)
	require.Equal(t, "declined", status.LastError)
	require.JSONEq(t, last.Result, string(status.Result))
	require.Len(t, status.Attempts, 2)
	require.Equal(t, jobinfo.AttemptFailed, status.Attempts[1].Outcome)
	require.Equal(t, "declined", status.Attempts[1].Error)
	require.Equal(t,
		[]string{"step log completed", "undo charge completed", "undo reserve completed"}, timeline(status))
	require.Equal(t, 1, f.count("dead_letter where retry_count = 1"))
	require.Zero(t, f.count("replay"))
	f.popNothing()

	_, err := f.StoreUndo(t.Context(), j.Holder, "reserve", 0)
	require.ErrorIs(t, err, ErrLeaseLost)
}

func TestNothingBeginsWhileAJobIsUndone(t *testing.T) {
	f := newFixture(t)
	j := f.charge(f.start("1"))
	f.store(j, sleep("nap"))
	f.ack(j, broker.AckDLQ, "")
	j = f.pop("1")
	f.age("2 hours")
	rows := f.count("job_step")

	_, err := f.Read(t.Context(), f.tenant, normal, j.Key)
	require.ErrorIs(t, err, ErrUndoing)
	for _, request := range []Request{undoable("new"), undoable("log"), sleep("nap"), sleep("other"), runWait} {
		_, err = f.Store(t.Context(), j.Holder, request)
		require.ErrorIs(t, err, ErrUndoing, request.Name)
	}
	require.Equal(t, rows, f.count("job_step"))

	_, err = f.Suspend(t.Context(), j.Holder, "nap")
	require.ErrorIs(t, err, ErrUndoing)
	_, err = f.SendMessage(t.Context(), f.name(j), Message{Topic: "late"})
	require.ErrorIs(t, err, ErrEnded)

	f.cancel(j, jobinfo.Cancelling)
	require.False(t, f.status(j, jobinfo.Leased).Cancelling)
	f.undoCharge(j)
	f.status(j, jobinfo.DeadLettered)
}

func TestOnlyThePendingUndosOfAnUndoingJobAreStored(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	refusal := func(holder Holder, name string) error {
		_, err := f.StoreUndo(t.Context(), holder, name, 0)
		return err
	}
	require.ErrorIs(t, refusal(j.Holder, "charge"), ErrNotUndoing)
	f.charge(j)
	require.ErrorIs(t, refusal(j.Holder, "charge"), ErrNotUndoing)
	_, err := f.ReadUndoing(t.Context(), f.tenant, normal, j.Key)
	require.ErrorIs(t, err, ErrNotUndoing)

	f.ack(j, broker.AckDLQ, "")
	again := f.pop("1")
	otherJob := again.Holder
	otherJob.Key = uuid.New()
	require.ErrorIs(t, refusal(j.Holder, "charge"), ErrLeaseLost)
	require.ErrorIs(t, refusal(otherJob, "charge"), ErrNotUndoing)
	require.ErrorContains(t, refusal(again.Holder, "log"), `no step "log" with an undo`)
	f.undoCharge(again)
}

func TestEachUndoHasTheTasksRetries(t *testing.T) {
	f := newFixture(t)
	j := f.charge(f.start("1"))
	f.fail(j, 0, "declined")

	f.fail(f.pop("1"), 1, "bank is down")
	j = f.pop("1")
	f.undo(j, "charge", 1)
	f.fail(j, 1, "stock is down")

	j = f.pop("1")
	require.Equal(t, []string{"reserve"}, f.undoing(j).Undos)
	f.undo(j, "reserve", 0)
	require.Equal(t, "declined", f.status(j, jobinfo.DeadLettered).LastError)
}

func TestOnlyANewlyStoredUndoResetsTheCrashes(t *testing.T) {
	f := newFixture(t)
	f.ack(f.charge(f.start("1")), broker.AckDLQ, "")
	j := f.pop("1")
	for range 4 {
		f.expireLeases()
		j = f.pop("1")
	}
	f.undo(j, "charge", 1)
	require.Zero(t, f.count("open_message where expiries > 0"))

	f.expireLeases()
	f.undo(f.pop("1"), "charge", 1)
	require.Equal(t, 1, f.count("open_message where expiries = 1"))
}

func TestAnUndoThatFailsForGoodIsNamedInADeadLetter(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		end, giveUp func(f *fixture, j delivered)
		want        string
	}{
		"retries": {
			end: func(f *fixture, j delivered) { f.fail(j, 0, "declined") },
			giveUp: func(f *fixture, j delivered) {
				f.fail(j, 1, "slow")
				f.fail(f.pop("1"), 1, "no bank")
			},
			want: "The undo of step \"charge\" failed: no bank\nThe job had failed: declined",
		},
		"crashes of a cancelled job": {
			end: func(f *fixture, j delivered) {
				f.cancel(j, jobinfo.Cancelling)
				f.fail(j, 0, "")
			},
			giveUp: func(f *fixture, _ delivered) { f.crash() },
			want: "The undo of step \"charge\" failed: Delivery limit reached: lease expired on delivery 6\n" +
				"The job had been cancelled",
		},
		"a queue without dead letters": {
			end: func(f *fixture, j delivered) {
				f.Configure(f.t, normal, withoutLetters)
				f.fail(j, 0, "declined")
			},
			giveUp: func(f *fixture, j delivered) { f.fail(j, 0, "no bank") },
			want:   "The undo of step \"charge\" failed: no bank\nThe job had failed: declined",
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c.end(f, f.charge(f.start("1")))
			c.giveUp(f, f.pop("1"))

			j := f.pop("1")
			require.Equal(t, j.attempt-1, j.uncounted)
			require.Equal(t, []string{"reserve"}, f.undoing(j).Undos)
			f.undo(j, "reserve", 0)

			status := f.status(j, jobinfo.DeadLettered)
			require.Equal(t, c.want, status.LastError)
			require.Equal(t,
				[]string{"step log completed", "step charge completed", "undo charge failed", "undo reserve completed"},
				timeline(status))
		})
	}
}

func TestTheLastUndoCanFailToo(t *testing.T) {
	f := newFixture(t)
	f.fail(f.charge(f.start("1")), 0, "declined")
	f.fail(f.pop("1"), 0, "no bank")
	j := f.pop("1")
	f.fail(j, 0, "no stock")

	status := f.status(j, jobinfo.DeadLettered)
	require.Equal(t, "The undo of step \"charge\" failed: no bank\nThe undo of step \"reserve\" failed: no stock\n"+
		"The job had failed: declined", status.LastError)
	require.Len(t, status.Attempts, 3)
	require.JSONEq(t, `{"type":"UndoFailed","message":"no stock"}`, string(status.Steps[4].Value))
	f.popNothing()
}

func TestACompletionOfAnUndoingJobIsAFailure(t *testing.T) {
	f := newFixture(t)
	f.ack(f.charge(f.start("1")), broker.AckDLQ, "")
	j := f.pop("1")
	f.ack(j, broker.AckCompleted, "7")

	status := f.status(j, jobinfo.RetryWait)
	require.True(t, status.Undoing)
	require.Equal(t, jobinfo.AttemptFailed, status.Attempts[1].Outcome)
	require.Contains(t, status.LastError, "being undone")
}

func TestAJobThatCompletesIsNotUndone(t *testing.T) {
	f := newFixture(t)
	retried := f.charge(f.start("1"))
	f.fail(retried, 1, "timeout")
	f.ack(f.pop("1"), broker.AckCompleted, "7")
	cancelled := f.charge(f.start("2"))
	f.cancel(cancelled, jobinfo.Cancelling)
	f.ack(cancelled, broker.AckCompleted, "7")

	f.popNothing()
	require.Len(t, f.status(retried, jobinfo.Completed).Steps, 3)
	f.status(cancelled, jobinfo.Completed)
	require.Zero(t, f.count("replay"))
}

func TestUndosDoNotCountAsSteps(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, undoable("first"))
	f.exec("update waggle.stepped_job set steps = steps + " + strconv.Itoa(stepinfo.MaxSteps-2))
	f.store(j, undoable("last"))
	_, err := f.Store(t.Context(), j.Holder, undoable("too many"))
	require.ErrorIs(t, err, ErrLimit)

	f.ack(j, broker.AckDLQ, "")
	require.Equal(t, []string{"last", "first"}, f.undoing(j).Undos)
}

func TestUndosNeedTheTenantAndTheConsumeGrant(t *testing.T) {
	f := newFixture(t)
	f.ack(f.charge(f.start("1")), broker.AckDLQ, "")
	j := f.pop("1")

	outsider := featuretest.Granted(t, "produce:*", "inspect:*", "consume:shop.low")
	_, err := f.ReadUndoing(outsider, f.tenant, normal, j.Key)
	require.ErrorContains(t, err, "consume:")
	_, err = f.StoreUndo(outsider, j.Holder, "charge", 0)
	require.ErrorContains(t, err, "consume:")

	foreign := j.Holder
	foreign.Tenant = f.as(uuid.New()).tenant
	_, err = f.ReadUndoing(t.Context(), foreign.Tenant, normal, j.Key)
	require.ErrorIs(t, err, ErrNotUndoing)
	_, err = f.StoreUndo(t.Context(), foreign, "charge", 0)
	require.ErrorIs(t, err, ErrLeaseLost)

	consumer := featuretest.Granted(t, "consume:shop.normal@tasks")
	f.must(f.ReadUndoing(consumer, f.tenant, normal, j.Key))
	f.must(f.StoreUndo(consumer, j.Holder, "charge", 0))
}

func TestUndosNeedTheMigration(t *testing.T) {
	t.Parallel()
	f := openFixture(t, pgtest.New(t).URL, nil).as(broker.DefaultTenant)
	j := f.start("1")

	_, err := f.Store(t.Context(), j.Holder, undoable("charge"))
	require.ErrorContains(t, err, "finalize")
	_, err = f.ReadUndoing(t.Context(), f.tenant, normal, j.Key)
	require.ErrorContains(t, err, "finalize")
	_, err = f.StoreUndo(t.Context(), j.Holder, "charge", 0)
	require.ErrorContains(t, err, "finalize")
}

func TestTheErrorsOfAnUndoingJobAreEncrypted(t *testing.T) {
	keyless := newFixture(t)
	f := keyless.peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	const secret = `"secret"`
	requireSealed := func() {
		for _, column := range [][2]string{
			{"job_step", "body"},
			{"replay", "payload || error"},
			{"dead_letter", "payload || error"},
			{"message_history", "body"},
			{"open_message", "last_error"},
		} {
			require.Zero(t, f.count(column[0]+" where position('secret' in "+column[1]+") > 0"), column[0])
		}
	}

	f.fail(f.charge(f.start(secret)), 1, "secret 1")
	j := f.pop(secret)
	require.NotEmpty(t, keyless.tryAck(failureOf(j, 0, "")).Error)
	f.fail(j, 0, "")
	f.fail(f.pop(secret), 0, "secret 2")
	requireSealed()

	j = f.pop(secret)
	_, err := keyless.StoreUndo(t.Context(), j.Holder, "reserve", 0)
	require.ErrorContains(t, err, "--encryption-keys-file")
	require.Equal(t, []string{"reserve"}, f.undoing(j).Undos)

	f.undo(j, "reserve", 0)
	requireSealed()
	require.Equal(t, "The undo of step \"charge\" failed: secret 2\nThe job had failed: secret 1",
		f.status(j, jobinfo.DeadLettered).LastError)
}
