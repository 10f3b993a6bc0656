package step

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// jobOf returns a job without a key, in the partition of its task.
func jobOf(task, payload string) broker.PushItem {
	item := itemOf(payload)
	item.Partition = taskinfo.Partition(task)
	item.Metadata = segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte(task))
	return item
}

func (f *fixture) configure(request broker.ConfigureGroupRequest) {
	request.Tenant, request.Queue, request.Group = f.tenant, normal, taskinfo.Group
	f.must(f.env.Broker.ConfigureGroup(f.t.Context(), request))
}

// setRule gives a task a rule. The values are SQL.
func (f *fixture) setRule(task, columns, values string) {
	f.exec(fmt.Sprintf(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		insert into waggle.task (queue_id, name, %s) select id, '%s', %s from waggle.queue`, columns, task, values))
}

// wakeCopies leaves the task checkout with that many woken jobs, which no round has opened, and one suspended job.
func (f *fixture) wakeCopies(copies int, payload string) {
	f.push(jobOf("checkout", payload))
	f.await(f.pop(payload), sleep("nap"))
	f.clone("checkout", copies, "now()")
}

// openAll runs as many rounds as it takes to open that many replays.
func (f *fixture) openAll(replays int) {
	for range replays/1000 + 2 {
		require.Empty(f.t, f.popBatch(normal, 1, "unknown"))
	}
}

const (
	// asLetters makes replayed dead letters of the woken jobs.
	asLetters = "update waggle.replay set job = null, task = null where due_at < 'infinity'"
	// forgetTasks leaves the open messages as 0.7.0 opens woken jobs.
	forgetTasks = `with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.open_message set task = null, task_value = null, due_at = null, stamp = null`
)

func TestHeldReplaysCostAPopNoStatementEach(t *testing.T) {
	t.Parallel()
	const held = 2500
	cases := map[string]struct {
		prepare  func(f *fixture)
		payload  string
		maxReads int
	}{
		"woken":        {prepare: func(*fixture) {}},
		"paused":       {prepare: func(f *fixture) { f.setRule("checkout", "paused", "true") }},
		"dead letters": {maxReads: 8, prepare: func(f *fixture) { f.exec(asLetters) }},
		"large": {maxReads: 16, payload: strings.Repeat("1", 8000), prepare: func(f *fixture) {
			f.exec(asLetters)
		}},
		"by an argument": {maxReads: 8, prepare: func(f *fixture) {
			f.setRule("checkout", "concurrency, limit_by", "1, 'a'")
		}},
		"opened by 0.7.0": {maxReads: 8, prepare: func(f *fixture) {
			f.openAll(held)
			f.exec(forgetTasks)
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
			f := openFixture(t, tap.URL(), nil).as(broker.DefaultTenant)
			f.wakeCopies(held, "1"+c.payload)
			c.prepare(f)
			f.push(jobOf("ship", "2"))

			tap.Take()
			require.Len(t, f.popBatch(normal, 1, "ship"), 1)
			first := tap.Take()
			require.Less(t, first.Statements(), 40, first.Summary())

			f.openAll(held)
			trips := slices.Concat(first, tap.Take())
			require.LessOrEqual(t, len(trips.With("read_replays")), c.maxReads)
			require.Zero(t, f.count("open_message where task is null"))
			t.Log(first.Statements(), "statements")
		})
	}
}

// popOne is the pop of a worker with one slot.
func (f *fixture) popOne(tasks ...string) delivered {
	f.t.Helper()
	jobs := f.popBatch(normal, 1, tasks...)
	require.Len(f.t, jobs, 1)
	return jobs[0]
}

// yield suspends a job for a wait that has ended, so that it is woken at once.
func (f *fixture) yield(j delivered) {
	f.t.Helper()
	f.store(j, signalWait("go"))
	f.suspend(j, "go")
}

func TestWokenJobsTakeTurns(t *testing.T) {
	t.Parallel()
	const loops = 5
	cases := map[string]func(f *fixture){
		"plain":   func(*fixture) {},
		"fair":    func(f *fixture) { f.configure(broker.ConfigureGroupRequest{Fair: new(true)}) },
		"limited": func(f *fixture) { f.setRule("loop", "concurrency", "1") },
		"fair and limited": func(f *fixture) {
			f.configure(broker.ConfigureGroupRequest{Fair: new(true)})
			f.setRule("loop", "concurrency", "1")
		},
	}
	for name, prepare := range cases {
		for _, brokers := range []int{1, 2} {
			t.Run(fmt.Sprint(name, " on ", brokers), func(t *testing.T) {
				f := newFixture(t)
				prepare(f)
				f.send("go", "")
				f.follow()
				for i := range loops {
					f.push(jobOf("loop", strconv.Itoa(i)))
				}
				for range 40 {
					f.push(jobOf("loop", `"new"`))
				}
				cluster := []*fixture{f, f}
				if brokers == 2 {
					cluster[1] = f.peer(nil)
				}

				runs := map[string]int{}
				for i := range 60 {
					at := cluster[i%2]
					j := at.popOne()
					runs[j.payload]++
					if j.payload == `"new"` {
						at.ack(j, broker.AckCompleted, "")
					} else {
						at.yield(j)
					}
				}

				require.GreaterOrEqual(t, runs[`"new"`], 15, runs)
				for i := range loops {
					require.GreaterOrEqual(t, runs[strconv.Itoa(i)], 3, runs)
				}
			})
		}
	}
}

func TestWorkersThatPopInStepEachGetWokenAndNewJobs(t *testing.T) {
	f := newFixture(t)
	f.send("go", "")
	f.follow()
	tasks := []string{"checkout", "ship"}
	for _, task := range tasks {
		f.push(jobOf(task, `"loop"`))
		f.push(slices.Repeat([]broker.PushItem{jobOf(task, `"new"`)}, 20)...)
	}

	runs := map[string]int{}
	for i := range 40 {
		j := f.popOne(tasks[i%2])
		runs[tasks[i%2]+j.payload]++
		if j.payload == `"loop"` {
			f.yield(j)
		}
	}

	require.Len(t, runs, 4)
	for _, count := range runs {
		require.GreaterOrEqual(t, count, 5, runs)
	}
}

func (f *fixture) expireLeases() {
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.open_message set due_at = now() where leased`)
}

func TestARunThatEndsWellClearsTheSuspicion(t *testing.T) {
	t.Parallel()
	endings := map[string]func(f *fixture, j delivered){
		"suspended": (*fixture).yield,
		"snoozed":   func(f *fixture, j delivered) { f.ack(j, broker.AckRetry, "") },
	}
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.send("go", "")
			f.follow()
			f.push(itemOf("1"), itemOf("2"), itemOf("3"))

			for range 4 {
				for range 2 {
					var jobs []delivered
					for range 2 { // new and repeated jobs may come apart
						jobs = append(jobs, f.popFrom(normal)...)
					}
					require.Len(t, jobs, 3)
					f.expireLeases()
				}
				for _, j := range []string{"1", "2", "3"} {
					suspect := f.popOne()
					require.Equal(t, j, suspect.payload)
					end(f, suspect)
				}
			}
			require.Zero(t, f.count("dead_letter"))
		})
	}
}

func TestAJobThatAnEarlierReleaseSuspendedIsNoSuspect(t *testing.T) {
	f := newFixture(t)
	f.wakeCopies(3, "1")
	f.exec("update waggle.replay set expiries = 4")
	require.Len(t, f.popFrom(normal), 3)
}

func TestAWokenJobThatKeepsCrashingIsDeadLettered(t *testing.T) {
	f := newFixture(t)
	f.send("go", "")
	f.follow()
	j := f.start("1")
	f.yield(j)

	for range 5 {
		f.pop("1")
		f.expireLeases()
	}
	f.status(j, jobinfo.DeadLettered)
}

func TestHeldReplaysLeaveMaxOpenToOtherTasks(t *testing.T) {
	t.Parallel()
	for _, held := range []int{600, 11_000} {
		t.Run(strconv.Itoa(held), func(t *testing.T) {
			f := newFixture(t)
			f.configure(broker.ConfigureGroupRequest{MaxOpen: new(500)})
			f.push(jobOf("mail", "3"))
			f.ack(f.pop("3"), broker.AckDLQ, "")
			f.push(jobOf("bill", "4"))
			f.await(f.pop("4"), sleep("nap"))
			f.wakeCopies(held, "1")
			f.setRule("checkout", "paused", "true")
			f.openAll(held)
			require.LessOrEqual(t, f.count("replay where due_at is null"), 10_000)

			f.push(slices.Repeat([]broker.PushItem{jobOf("ship", "2")}, 600)...)
			require.Len(t, f.popFrom(normal, "ship"), 500)

			f.clone("bill", 100, "now()")
			require.Len(t, f.popFrom(normal, "bill"), 100)

			f.replay(broker.ScopeGroup)
			require.Len(t, f.popFrom(normal, "mail"), 1)
		})
	}
}

func TestAWokenJobIsReadyAtOnce(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.await(j, signalWait("go"))
	f.send("go", "")
	f.follow()

	require.Zero(t, f.status(j, jobinfo.Ready).DueAt)
	f.peer(nil).pop("1")
}
