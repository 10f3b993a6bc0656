package tasktest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Each flow has stages of these sizes. Its result is therefore nine times its number.
var stageSizes = []int{3, 2, 1}

const rounds, flowsPerRound = 2, 25

// Each round kills a broker and workers.
func TestFlowsAndUniqueJobsSurviveKills(t *testing.T) {
	database := pgtest.New(t, pgtest.Finalized())
	brokers := testkit.StartCluster(t, database.URL, 3,
		"--tenancy-header", "--trusted-proxy", "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	tenants := []*tenant{newTenant(t, brokers), newTenant(t, brokers)}

	ctx, stop := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	defer senders.Wait()
	defer stop()
	for _, each := range tenants {
		for _, sender := range each.senders {
			senders.Go(func() { each.contend(ctx, sender) })
		}
	}

	for round := range rounds {
		victim := brokers[rand.N(len(brokers))]
		if round%2 == 0 {
			victim, _, _ = brokers.AwaitLeader(t, victim, 0)
		}
		var submits sync.WaitGroup
		for _, each := range tenants {
			submits.Go(each.submitFlows)
		}

		testkit.Pause(50*time.Millisecond, 600*time.Millisecond)
		victim.Kill()
		for _, each := range tenants {
			each.replaceWorker(rand.N(len(each.workers)))
		}
		victim.Restart(t)
		submits.Wait()
	}

	for _, each := range tenants {
		each.awaitFlows()
	}
	stop()
	senders.Wait()
	for _, each := range tenants {
		each.auditJournal()
		each.requireValuesFree()
	}

	const appended = `select sum(s.count) from waggle.segment s join waggle.partition p on p.id = s.partition_id
		join waggle.queue q on q.id = p.queue_id where q.name <> 'shop.low'`
	var messages int
	require.NoError(t, testkit.ConnectTo(t, database.URL).QueryRow(t.Context(), appended).Scan(&messages))
	require.Equal(t, len(tenants)*rounds*flowsPerRound*6, messages)
}

// tenant uses the same flow IDs and unique values as every other.
type tenant struct {
	t       *testing.T
	environ []string
	journal string
	// senders has an app for each broker.
	senders []*shop
	shop    *shop
	workers [2]*testkit.Process
	flows   []*task.FlowHandle[[]int]
	values  [2]value
}

// value has the jobs that were admitted for a unique value, and not yet seen to end.
type value struct {
	sync.Mutex
	jobs     map[string]*task.Handle[task.None]
	admitted int
}

func newTenant(t *testing.T, brokers testkit.Cluster) *tenant {
	id := uuid.NewString()
	c := testkit.NewClientOf(t, client.Config{URLs: brokers.URLs(), Tenant: id})
	for queue, encrypted := range map[string]bool{"shop.high": true, "shop.normal": false, "shop.low": true} {
		options := map[string]any{"encryptionEnabled": encrypted, "deliveryLimit": 0}
		_, err := c.Configure(t.Context(), client.Configuration{Queue: queue, Options: options})
		require.NoError(t, err)
	}

	n := &tenant{t: t, journal: filepath.Join(t.TempDir(), "journal"), shop: newShop(c, nil)}
	n.environ = []string{
		"WAGGLE_URL=" + strings.Join(brokers.URLs(), ","), "WAGGLE_TENANT=" + id, journalVariable + "=" + n.journal,
	}
	for _, url := range brokers.URLs() {
		pinned := testkit.NewClientOf(t, client.Config{URLs: []string{url}, Tenant: id})
		n.senders = append(n.senders, newShop(pinned, nil))
	}
	for i := range n.values {
		n.values[i].jobs = map[string]*task.Handle[task.None]{}
	}
	for i := range n.workers {
		n.replaceWorker(i)
	}
	return n
}

func (n *tenant) replaceWorker(i int) {
	if n.workers[i] != nil {
		n.workers[i].Kill()
	}
	n.workers[i] = testkit.StartProgram(n.t, os.Args[0], n.environ, nil)
}

func (n *tenant) submitFlows() {
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Minute)
	defer cancel()

	for range flowsPerRound {
		number := len(n.flows) + 1
		flow := task.NewFlow(n.shop.App, n.stage(number, 0, task.Normal))
		flow = task.Then(flow, n.stage(number, 1, task.High))
		flow = task.Then(flow, n.stage(number, 2, task.Normal))

		id := task.FlowID(strconv.Itoa(number))
		handle, err := flow.Submit(ctx, id)
		for err != nil && ctx.Err() == nil {
			testkit.BackOff(ctx)
			handle, err = flow.Submit(ctx, id)
		}
		if !assert.NoError(n.t, err) {
			return
		}
		n.flows = append(n.flows, handle)
	}
}

func (n *tenant) stage(flow, stage int, priority task.Priority) (jobs task.Jobs[int]) {
	for i := range stageSizes[stage] {
		key := task.WithKey(fmt.Sprint(flow, i))
		jobs = append(jobs, n.shop.add.Job(step{flow, stage, i}, task.WithPriority(priority), key))
	}
	return jobs
}

func (n *tenant) awaitFlows() {
	ctx, cancel := context.WithTimeout(n.t.Context(), 3*time.Minute)
	defer cancel()
	for i, flow := range n.flows {
		result, err := flow.Result(ctx)
		require.NoError(n.t, err, "flow %s\n%s\n%s", flow, n.workers[0].Log.Tail(5), n.workers[1].Log.Tail(5))
		require.Equal(n.t, []int{9 * (i + 1)}, result)
	}
}

// auditJournal requires one message for each job, which started after all jobs of the stage before had ended.
func (n *tenant) auditJournal() {
	journal, err := os.ReadFile(n.journal)
	require.NoError(n.t, err)

	messages, ended := map[step]string{}, map[step]bool{}
	for line := range strings.Lines(string(journal)) {
		var event, id string
		var at step
		_, err := fmt.Sscan(line, &event, &at.Flow, &at.Stage, &at.Index, &id)
		require.NoError(n.t, err)

		require.Contains(n.t, []string{"", id}, messages[at], "%+v started twice", at)
		messages[at] = id
		ended[at] = ended[at] || event == "end"
		for i := 0; at.Stage > 0 && i < stageSizes[at.Stage-1]; i++ {
			require.True(n.t, ended[step{at.Flow, at.Stage - 1, i}], "%+v started early", at)
		}
	}
	require.Len(n.t, messages, 6*len(n.flows))
	n.t.Logf("%d jobs of %d flows ran %d times", len(messages), len(n.flows), strings.Count(string(journal), "start"))
}

// submitUnique delays the jobs of the second value.
func (s *shop) submitUnique(ctx context.Context, i int) (*task.Handle[task.None], error) {
	delay := task.WithDelay(time.Duration(i) * 20 * time.Millisecond)
	return s.single.Submit(ctx, task.None{}, task.WithUnique(strconv.Itoa(i)), task.WithPriority(task.Low), delay)
}

func (n *tenant) contend(ctx context.Context, sender *shop) {
	for ctx.Err() == nil {
		i := rand.N(len(n.values))
		if handle, err := sender.submitUnique(ctx, i); err == nil {
			n.checkAlone(ctx, &n.values[i], handle)
		}
		testkit.Pause(0, 60*time.Millisecond)
	}
}

// checkAlone fails if two jobs are unfinished after both were admitted.
func (n *tenant) checkAlone(ctx context.Context, v *value, handle *task.Handle[task.None]) {
	v.Lock()
	defer v.Unlock()
	if !handle.Duplicate {
		v.admitted++
	}
	v.jobs[handle.String()], _ = n.shop.single.Restore(handle.String())
	if len(v.jobs) == 1 {
		return
	}

	unfinished := 0
	for name, job := range v.jobs {
		status, err := job.Status(ctx)
		switch {
		case err != nil:
		case status.State.Final():
			delete(v.jobs, name)
		default:
			unfinished++
		}
	}
	assert.LessOrEqual(n.t, unfinished, 1, "a unique value has admitted a duplicate")
}

func (n *tenant) requireValuesFree() {
	for i := range n.values {
		testkit.Eventually(n.t, "the unique value to be free", func() bool {
			handle, err := n.shop.submitUnique(n.t.Context(), i)
			return err == nil && !handle.Duplicate
		})
		n.t.Logf("a unique value admitted %d jobs", n.values[i].admitted)
	}
}
