package step

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit/featuretest"
)

// phases bring a job that has stored a step into each state in which it is a replay, or has been one.
var phases = map[string]func(f *fixture, j delivered){
	"suspended": func(f *fixture, j delivered) { f.await(j, signalWait("go")) },
	"woken": func(f *fixture, j delivered) {
		f.await(j, signalWait("go"))
		f.send("go", "")
		f.follow()
	},
	"running": func(f *fixture, j delivered) {
		f.send("go", "")
		f.yield(j)
		f.pop("1")
	},
	"replayed": func(f *fixture, j delivered) {
		f.ack(j, broker.AckDLQ, "")
		f.replay(broker.ScopeGroup)
	},
	"skipped": func(f *fixture, j delivered) {
		f.await(j, signalWait("go"))
		removals["seek"](f)
	},
}

func (f *fixture) enter(phase func(*fixture, delivered)) delivered {
	j := f.start("1")
	f.store(j, stepOf("charge", "7"))
	phase(f, j)
	return j
}

func (f *fixture) seekTo(offset int64) {
	seek := broker.SeekRequest{Tenant: f.tenant, Queue: normal, Group: "tasks", Partition: new("p"), Offset: &offset}
	f.must(f.env.Broker.Seek(f.t.Context(), seek))
}

// finishAlone requires that the job is delivered once, with its step, and leaves nothing behind.
func (f *fixture) finishAlone(j delivered) {
	f.t.Helper()
	again := f.pop("1")
	require.Equal(f.t, j.Key, again.Key)
	require.Equal(f.t, "7", string(f.store(again, stepOf("charge", "8")).Value))
	f.ack(again, broker.AckCompleted, "")

	f.status(j, jobinfo.Completed)
	f.popNothing()
	require.Zero(f.t, f.count("replay"))
	require.Zero(f.t, f.count("dead_letter"))
}

func TestASeekBackLeavesOneJob(t *testing.T) {
	t.Parallel()
	seeks := map[string]func(*fixture){"time": (*fixture).seekBack, "offset": func(f *fixture) { f.seekTo(0) }}
	for name, phase := range phases {
		for by, seek := range seeks {
			t.Run(name+" by "+by, func(t *testing.T) {
				f := newFixture(t)
				j := f.enter(phase)

				seek(f)
				f.status(j, jobinfo.Unread)
				f.replay(broker.ScopeQueue)
				f.finishAlone(j)
			})
		}
	}
}

func TestASeekBackLeavesOneJobInAnEncryptedQueue(t *testing.T) {
	f := newFixture(t).peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	j := f.enter(phases["skipped"])

	f.seekBack()
	f.finishAlone(j)
}

func TestAJobThatIsNotReadAgainIsOneDeadLetter(t *testing.T) {
	t.Parallel()
	moves := map[string]func(*fixture){
		"seek past it": func(f *fixture) { f.seekTo(1) },
		"purge and seek back": func(f *fixture) {
			removals["purge"](f)
			f.seekBack()
		},
		"seek back after retention": func(f *fixture) {
			f.must(f.env.DB.EmptyQueue(f.t.Context(), int64(f.count("queue")), time.Hour))
			f.seekTo(0)
		},
		"seek back with compaction": func(f *fixture) {
			f.exec(`update waggle.queue set options = options || '{"compaction": true}'`)
			f.seekBack()
		},
		"seek back with a filter": func(f *fixture) {
			f.exec(`update waggle.consumer_group set topics = '{other}'`)
			f.seekBack()
		},
		"seek back to an emptied segment": func(f *fixture) {
			f.exec("update waggle.segment set body = null")
			f.seekBack()
		},
	}
	for name, phase := range phases {
		for by, move := range moves {
			t.Run(name+", "+by, func(t *testing.T) {
				f := newFixture(t)
				f.enter(phase)

				move(f)
				require.Equal(t, 1, f.count("dead_letter"))
				require.Zero(t, f.count("replay"))
			})
		}
	}
}

func TestASeekBackLeavesOtherJobsAlone(t *testing.T) {
	f := newFixture(t)
	other := f.as(uuid.New())
	other.enter(phases["skipped"])
	other.await(other.start("2"), sleep("nap"))
	f.ack(f.start("1"), broker.AckDLQ, "")
	for _, task := range []string{"bill", "ship"} {
		f.push(jobOf(task, "3"))
		f.await(f.pop("3"), sleep("nap"))
	}
	seek := broker.SeekRequest{Tenant: f.tenant, Queue: normal, Group: "tasks", ToEnd: true}
	seek.Partition = new(jobOf("bill", "").Partition)
	f.must(f.env.Broker.Seek(t.Context(), seek))

	f.seekTo(0)
	require.Equal(t, 3, f.count("dead_letter"))
	require.Equal(t, 2, f.count("replay"))
}

func TestASeekBackPastManySuspendedJobsMakesNoDeadLetter(t *testing.T) {
	f := newFixture(t)
	const copies = 5100
	j := f.enter(phases["suspended"])
	f.clone("checkout", copies, "'infinity'")
	items := make([]broker.PushItem, copies)
	for i := range items {
		items[i] = itemOf("1")
	}
	f.push(items...)

	f.seekBack()
	f.status(j, jobinfo.Unread)
	require.Zero(t, f.count("replay"))
	require.Zero(t, f.count("dead_letter"))
	require.Zero(t, f.count("message_history where state = 'dead_lettered'"))
}

func TestAFlowFollowsAJobThatIsReadAgain(t *testing.T) {
	t.Parallel()
	for _, isSkipped := range []bool{false, true} {
		t.Run(fmt.Sprint("skipped first: ", isSkipped), func(t *testing.T) {
			f := newFixture(t)
			f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("order", "1")))
			f.await(f.pop("1"), sleep("nap"))
			if isSkipped {
				removals["seek"](f)
				f.endFlows()
				require.Equal(t, 1, f.count("flow where failed = 1"))
			}

			f.seekBack()
			f.ack(f.pop("1"), broker.AckCompleted, "")
			f.endFlows()
			require.Equal(t, 1, f.count("flow_job where state = 'completed'"))
			require.Equal(t, 1, f.count("flow where failed = 0"))
		})
	}
}
