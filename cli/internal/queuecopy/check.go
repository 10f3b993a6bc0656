package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/health"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

// heldKeyPrefix begins the key of the timer of a delayed SQS message, which is bound to its queue at the source.
const heldKeyPrefix = "sqs:"

// support is what the two sides can do for jobs.
type support struct {
	copyinfo.Imported
	// lacking names the side that cannot move jobs, or is empty.
	lacking string
}

// probe asks each side once. It changes nothing.
func (q *Queue) probe(ctx context.Context) (err error) {
	if q.support != nil {
		return nil
	}
	isOlder := func(err error) bool {
		return errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrNotFound)
	}

	var found support
	found.Imported, err = q.To.Copier().Import(ctx, &copyinfo.Import{Queue: q.Name}, nil)
	if isOlder(err) {
		found.lacking = "target"
	} else if err != nil {
		return fmt.Errorf("target: %w", err)
	}

	_, err = q.From.Copier().Export(ctx, q.Name, copyinfo.PartReplays, "")
	if isOlder(err) {
		found.lacking = "source"
	} else if err != nil {
		return fmt.Errorf("source: %w", err)
	}

	q.support = &found
	return nil
}

// movesJobs reports whether both sides can do that. It needs probe.
func (q *Queue) movesJobs() bool { return q.support.lacking == "" }

func (q *Queue) isOfApp() bool {
	_, isOfApp := taskinfo.AppOf(q.Name)
	return isOfApp
}

// movesTasks reports whether the queue can have steps, signals and unique values, and both sides can move them.
func (q *Queue) movesTasks() bool { return q.movesJobs() && q.isOfApp() }

// Check returns an error that names the unfinished work which cannot move, and the remedy. It changes nothing.
func (q *Queue) Check(ctx context.Context) error {
	if err := q.probe(ctx); err != nil {
		return err
	}
	source, err := q.From.Queue(ctx, q.Name)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}

	problems := []error{q.checkGroups(ctx)}
	if q.movesJobs() {
		_, err := q.readTimers(ctx)
		problems = append(problems, err, q.checkKey(source.EverEncrypted, "messages"))
	}
	if q.movesTasks() {
		problems = append(problems, q.checkTasks(ctx, source.Options[compactionOption] == true))
	}
	if q.isOfApp() && !q.movesJobs() && q.Warn != nil {
		const format = "queue %q: the %s cannot move jobs, so its app's signals stay behind"
		q.Warn(fmt.Sprintf(format, q.Name, q.support.lacking))
	}
	return errors.Join(problems...)
}

// checkGroups is the part of Check that is repeated during the copy. The other checks are part of moving the work.
func (q *Queue) checkGroups(ctx context.Context) error {
	groups, err := q.From.Admin().QueueGroups(ctx, q.Name)
	if err != nil {
		return err
	}

	problems := []error{q.checkFlows(ctx)}
	for i := range groups {
		problems = append(problems, q.checkReplays(ctx, &groups[i]))
		if !q.movesJobs() {
			problems = append(problems, q.checkDrained(ctx, &groups[i]))
		}
	}
	if !q.movesJobs() {
		problems = append(problems, q.checkNoTimers(ctx))
	}
	return errors.Join(problems...)
}

func (q *Queue) checkTasks(ctx context.Context, isCompacted bool) error {
	state, err := q.readerAt(q.From, taskinfo.Group).read(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	if isCompacted && len(state.replays) > 0 {
		return errors.New("the queue has suspended jobs, whose messages its compaction may have removed; " +
			"let them finish at the source or cancel them, and copy again")
	}

	err = q.eachPage(ctx, copyinfo.PartSteps, func(page *copyinfo.Page) error {
		unfinished := state.unfinished(page.Steps)
		return errors.Join(state.checkNotUndoing(unfinished), q.checkSteps(unfinished))
	})
	if err != nil || q.support.CanEncrypt && q.support.HasWorkflows {
		return err
	}
	if err := q.eachPage(ctx, copyinfo.PartMailboxes, q.checkMailboxes); err != nil {
		return err
	}
	return q.eachPage(ctx, copyinfo.PartSignals, func(page *copyinfo.Page) error {
		isEncrypted := func(signal copyinfo.Signal) bool { return signal.Encrypted }
		return q.checkKey(slices.ContainsFunc(page.Signals, isEncrypted), "signals")
	})
}

func (q *Queue) checkMailboxes(page *copyinfo.Page) error {
	for _, mailbox := range page.Mailboxes {
		if !q.support.HasWorkflows {
			return errNoWorkflows(mailbox.Key)
		}
		isEncrypted := func(message copyinfo.Mail) bool { return message.Encrypted }
		if err := q.checkKey(slices.ContainsFunc(mailbox.Messages, isEncrypted), "messages to jobs"); err != nil {
			return err
		}
	}
	return nil
}

func errNoWorkflows(job uuid.UUID) error {
	return fmt.Errorf("job %s has messages, undos or other state that the target cannot store yet; "+
		"run `waggle migrate finalize` there, and copy again", job)
}

func (q *Queue) checkSteps(jobs []copyinfo.JobSteps) error {
	for _, job := range jobs {
		if job.NeedsWorkflows() && !q.support.HasWorkflows {
			return errNoWorkflows(job.Key)
		}
		for i := range job.Steps {
			step := &job.Steps[i]
			if step.Kind == stepinfo.KindRun && step.State == stepinfo.Waiting {
				return fmt.Errorf("job %s waits for its child %q, the flow %q, and flows are not copied; "+
					"let the child end at the source or cancel the job, and copy again", job.Key, step.Name, step.Flow)
			}
			if err := q.checkKey(step.Encrypted, "steps"); err != nil {
				return err
			}
		}
	}
	return nil
}

func (q *Queue) checkKey(isEncrypted bool, what string) error {
	if isEncrypted && !q.support.CanEncrypt {
		return fmt.Errorf("the source has encrypted %s, and the target has no encryption key; "+
			"set --encryption-keys-file there, and copy again", what)
	}
	return nil
}

// checkDrained fails if a group has jobs that would lose something, because one side cannot move jobs. Any job of a
// task may hold a unique value, or come to wait for a signal that has been sent.
func (q *Queue) checkDrained(ctx context.Context, group *client.GroupSummary) error {
	if !(groupState{settings: group.Settings}).leasesMessages() {
		return nil
	}

	if q.isOfApp() && group.Name == taskinfo.Group {
		state, err := q.From.Delivery(ctx, client.DeliveryQuery{Queue: q.Name, Group: group.Name})
		if err != nil {
			return fmt.Errorf("group %q: count unfinished jobs: %w", group.Name, err)
		}
		if jobs := group.TotalLag + state.SuspendedJobs; jobs > 0 {
			return q.errLacking("the app has at least " + health.Counted(jobs, "unfinished job") + " in this queue")
		}
		return nil
	}

	state, err := q.readerAt(q.From, group.Name).read(ctx)
	if err == nil && len(state.started) > 0 {
		return q.errLacking(fmt.Sprintf("group %q has jobs that are running or wait for a retry", group.Name))
	}
	return err
}

func (q *Queue) checkNoTimers(ctx context.Context) error {
	for after := ""; ; {
		page, err := q.From.ListTimers(ctx, q.Name, after, openPage)
		if LacksTimers(err) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the source's timers: %w", err)
		}

		if i := slices.IndexFunc(page.Rows, func(t client.Timer) bool { return !t.Dead }); i >= 0 {
			work := fmt.Sprintf("the queue has delayed messages or timers, such as %q", page.Rows[i].TimerKey)
			return q.errLacking(work)
		}
		if !page.Truncated {
			return nil
		}
		after = page.NextAfter
	}
}

// LacksTimers reports whether a list of timers has failed because its broker or tenant cannot have any.
func LacksTimers(err error) bool {
	refusal, isRefusal := errors.AsType[*client.Error](err)
	isGated := isRefusal && strings.Contains(refusal.Code+refusal.Message, "feature_gated")
	return isGated || errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrNotFound)
}

func (q *Queue) errLacking(work string) error {
	return fmt.Errorf("%s, and the %s cannot move jobs; upgrade it to 0.8.0 or later and run "+
		"`waggle migrate finalize` there, or let that work finish at the source", work, q.support.lacking)
}
