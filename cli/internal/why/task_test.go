package why

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// withTask adds a task that has queued jobs in the queue, and more in another.
func withTask(name string, held client.TaskHold, queued int64, change ...func(*client.TaskStatus)) func(*Facts) {
	return func(f *Facts) {
		status := client.TaskStatus{App: "shop", Task: name, Workers: 1, Queues: []client.TaskQueueStatus{
			{Queue: "other", TaskBacklog: client.TaskBacklog{Queued: 999, Held: client.TaskPaused}},
			{Queue: f.delivery.Queue, TaskBacklog: client.TaskBacklog{Queued: queued, Held: held}},
		}}
		for _, c := range change {
			c(&status)
		}
		f.setTasks([]client.TaskStatus{status})
	}
}

// heldBy gives the task a limit that holds its jobs.
func heldBy(limit client.LimitUse) func(*client.TaskStatus) {
	return func(s *client.TaskStatus) {
		use := limit
		use.Name, use.Reason = cmp.Or(use.Name, s.Task), s.Queues[1].Held
		use.Declared = cmp.Or(use.Declared, client.LimitOverride{Concurrency: use.Concurrency, Rate: use.Rate})
		s.Limits = []client.TaskLimit{{By: use.By}}
		s.Queues[1].HeldBy = &use
	}
}

func inPartition(name string) func(*Facts) {
	return func(f *Facts) { f.delivery.Partitions[0].Partition = name }
}

func TestReasonsOfTasks(t *testing.T) {
	t.Parallel()
	type counts = client.OpenCounts
	paused := func(queued int64) func(*Facts) { return withTask("mail", client.TaskPaused, queued) }
	byCustomer := heldBy(client.LimitUse{Concurrency: 3, By: "customer"})
	slow := heldBy(client.LimitUse{Rate: 0.5, Held: 5})
	overridden := heldBy(client.LimitUse{
		Name: "api", Rate: 30, Per: 60, Declared: client.LimitOverride{Rate: 90}, Held: 20,
	})
	atOtherPriority := func(s *client.TaskStatus) {
		heldBy(client.LimitUse{Concurrency: 2, Running: 2})(s)
		s.Running = 2
	}
	own := inPartition("task:mail")
	noConsumers := func(f *Facts) { f.delivery.Consumers.PoppedHere = false }
	jobOf := func(task string, state client.OpenState) func(*Facts) {
		return func(f *Facts) {
			f.delivery.Message.Open, f.onlyTask = &client.OpenMessage{State: state, Task: task}, task
		}
	}
	unreadJobOf := func(task string) func(*Facts) { return func(f *Facts) { f.onlyTask = task } }
	heldBlocker := func(f *Facts) {
		blocker := f.delivery.Open.Blocker
		blocker.State, blocker.Task, blocker.RetryAt, blocker.LastError = client.OpenReady, "mail", nil, ""
		if f.delivery.Message != nil {
			f.delivery.Message.Blocker = blocker
		}
	}
	manyTasks := func(f *Facts) {
		for i := range maxShownTasks + 2 {
			withTask(fmt.Sprint("t", i), client.TaskNoWorker, 1)(f)
		}
	}

	for name, row := range map[string]struct {
		facts      *Facts
		want, says string
	}{
		"paused, unread": {openFacts(counts{}, 5, own, paused(5)), "task_paused", "`waggle task resume shop.mail`"},
		"paused, open":   {openFacts(counts{Ready: 5}, 0, paused(5)), "task_paused", "mail is paused. It has 5 queued"},
		"beside others":  {openFacts(counts{Ready: 7}, 0, paused(5)), "task_paused ready", "2 messages in partition"},
		"not held":       {openFacts(counts{}, 5, own, withTask("mail", "", 5)), "ready", "5 messages"},
		"no worker": {
			openFacts(counts{}, 5, own, noConsumers, withTask("mail", client.TaskNoWorker, 5)), "task_no_worker",
			"waggle job list --app shop --task mail --state queued",
		},
		"concurrency": {
			openFacts(counts{Ready: 5}, 0, withTask("mail", client.TaskAtConcurrency, 5, byCustomer)),
			"task_concurrency", "at its limit of 3 jobs at a time for each customer",
		},
		"rate": {
			openFacts(counts{}, 5, own, withTask("mail", client.TaskAtRate, 5, slow)),
			"task_rate", "limited to 0.5 per second. It has 5 queued jobs in bills. Delivering them takes about 10s",
		},
		"a shared rate": {
			openFacts(counts{}, 5, own, withTask("mail", client.TaskAtRate, 5, overridden)), "task_rate",
			"30 per minute by the limit api (an override of 90/min). It has 5 queued jobs in bills. " +
				"Delivering the limit's 20 queued jobs of all tasks and priorities takes about 40s",
		},
		"another priority": {
			openFacts(counts{}, 5, own, withTask("mail", client.TaskAtConcurrency, 5, atOtherPriority)),
			"task_concurrency", "Jobs of other priorities",
		},
		"a broker that names no limit": {
			openFacts(counts{}, 5, own, withTask("mail", client.TaskAtRate, 5)), "task_rate", "held by its limit",
		},
		"many": {
			openFacts(counts{Ready: 12}, 0, manyTasks), strings.Repeat("task_no_worker ", maxShownTasks) + "more_tasks",
			"2 more tasks",
		},

		"held jobs stop a partition": {
			openFacts(counts{Ready: 150}, 5, paused(150)), "task_paused open_limit",
			"The cause is the held jobs of task mail, which is paused.",
		},
		"a limit by an argument stops its own": {
			openFacts(counts{Ready: 150}, 5, own, withTask("mail", client.TaskAtConcurrency, 155, byCustomer)),
			"task_concurrency open_limit", "The cause is the held jobs of task mail, which is at its limit",
		},
		"a hold of all values stops none": {
			openFacts(counts{Ready: 150}, 5, own, withTask("mail", client.TaskOnHold, 155, byCustomer)),
			"task_on_hold", "waggle limit reset shop.mail",
		},
		"a held value's own partition is not read anyway": {
			openFacts(counts{Ready: 150}, 5, inPartition(taskinfo.BulkPartition("mail", 1)),
				withTask("mail", client.TaskAtConcurrency, 155, byCustomer)),
			"task_concurrency", "155 queued",
		},
		"a paused task's own partition is not read anyway": {
			openFacts(counts{Ready: 150}, 5, own, paused(155)), "task_paused", "155 queued",
		},
		"a held key stops a partition": {
			openFacts(counts{Ready: 1, BehindKey: 149}, 5, heldBlocker, paused(1)), "task_paused open_limit behind_key",
			"The cause is the held jobs of task mail",
		},

		"one open job": {
			openFacts(counts{Ready: 5}, 0, message(2), paused(4), jobOf("mail", client.OpenReady)),
			"task_paused", "mail",
		},
		"one job of another task": {
			openFacts(counts{Ready: 5}, 0, message(2), paused(4), jobOf("bill", client.OpenReady)),
			"ready", "1 message",
		},
		"one unread job": {
			openFacts(counts{}, 5, message(2), paused(4), unreadJobOf("mail")), "task_paused", "mail is paused",
		},
		"one job behind a held one": {
			openFacts(counts{Ready: 1, BehindKey: 1}, 0, message(1), paused(1), heldBlocker,
				jobOf("bill", client.OpenBehindKey)),
			"behind_key task_paused", "belongs to task mail, which is paused",
		},
	} {
		var names []string
		var text string
		for _, r := range Explain(row.facts) {
			names = append(names, r.Name)
			text += r.Text + "\n" + r.Remedy + "\n"
		}
		require.Equal(t, row.want, strings.Join(names, " "), name)
		require.Contains(t, text, row.says, name)
	}
}

func TestRetrySettingsAreBlamedOnlyForFailures(t *testing.T) {
	t.Parallel()
	workers := func(registered, older int) func(*Facts) {
		return withTask("mail", "", 0, func(s *client.TaskStatus) { s.Workers, s.OlderWorkers = registered, older })
	}
	withoutTaskList := func(*Facts) {}

	for name, row := range map[string]struct {
		tasks    func(*Facts)
		failures int
		says     string
	}{
		"older broker":  {withoutTaskList, 0, "a worker that does not know task mail has handed it back"},
		"older workers": {workers(0, 1), 0, "a worker that does not know task mail has handed it back"},
		"no worker":     {workers(0, 0), 0, "no connected worker knows task mail"},
		"snoozed":       {workers(1, 0), 0, "the handler of task mail has snoozed it"},
		"failed":        {workers(1, 0), 1, "retryBackoffMs"},
	} {
		f := openFacts(client.OpenCounts{RetryWait: 150}, 5, row.tasks)
		f.delivery.Open.NextRetry.Task, f.delivery.Open.NextRetry.Failures = "mail", row.failures

		reasons := Explain(f)
		require.Len(t, reasons, 2, name)
		for _, r := range reasons {
			require.Contains(t, r.Remedy, row.says, name)
			require.Equal(t, row.failures > 0, strings.Contains(r.Remedy, "retryBackoffMs"), name)
		}
	}
}
