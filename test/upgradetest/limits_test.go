package upgradetest

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// The jobs of each customer may run two at a time. Their rate allows a burst of 4, which the test could exceed at once.
const (
	oldConcurrency, oldRate = 2, 4

	workerOf070 = `{"app":"shop","worker":"w","renew":%t,
		"tasks":[{"name":"resize","limit":{"concurrency":2,"rate":4,"by":"customer"}}]}`
)

var customers = []string{"acme", "zenith"}

// limitedApp pops the jobs of workerOf070, and checks its limit after each pop.
type limitedApp struct {
	*testing.T
	// running has the leases of each customer.
	running map[string][]client.Ack
	// starts has, for each customer, the pops that have returned a job.
	starts map[string][]popTimes
}

// popTimes enclose the start of a job.
type popTimes struct{ sent, answered time.Time }

func (s *site) client() *client.Client {
	return testkit.NewClientOf(s, client.Config{URLs: []string{s.broker.URL}, NoDiscovery: true})
}

func (a *limitedApp) pop(c *client.Client) {
	sent := time.Now()
	popped, err := c.Pop(a.Context(), client.PopRequest{
		Queue: "shop.normal", Group: "tasks", Delivery: client.PerKey, Batch: 10, Lease: time.Hour,
	})
	require.NoError(a, err)
	if popped == nil {
		return
	}

	for _, job := range popped.Messages {
		var arguments struct{ Customer string }
		require.NoError(a, json.Unmarshal(job.Data, &arguments))
		customer := arguments.Customer

		a.running[customer] = append(a.running[customer], job.Ack())
		require.LessOrEqual(a, len(a.running[customer]), oldConcurrency, customer)

		a.starts[customer] = append(a.starts[customer], popTimes{sent, time.Now()})
		a.checkRate(a.starts[customer])
	}
}

// checkRate checks every window that ends with the last start.
func (a *limitedApp) checkRate(starts []popTimes) {
	last := starts[len(starts)-1]
	for i, first := range starts {
		allowed := oldRate + oldRate*last.answered.Sub(first.sent).Seconds()
		require.LessOrEqual(a, float64(len(starts)-i), allowed)
	}
}

// fill pops from all brokers until every place is taken, and then once more.
func (a *limitedApp) fill(clients []*client.Client) {
	popAll := func() {
		for _, c := range clients {
			a.pop(c)
		}
	}
	testkit.Eventually(a, "each customer is at its concurrency", func() bool {
		popAll()
		return len(a.running[customers[0]])+len(a.running[customers[1]]) == len(customers)*oldConcurrency
	})
	popAll()
}

// work completes jobs for longer than the burst lasts, through each broker in turn. It ends with every place taken.
func (a *limitedApp) work(sites ...*site) {
	var clients []*client.Client
	for _, s := range sites {
		clients = append(clients, s.client())
	}

	a.fill(clients)
	for range 2 * oldRate {
		for _, customer := range customers {
			_, err := clients[0].Ack(a.Context(), "tasks", a.running[customer][0])
			require.NoError(a, err)
			a.running[customer] = a.running[customer][1:]
		}
		clients = append(clients[1:], clients[0])
		a.fill(clients)
	}
}

func TestALimitOfTheOlderReleaseHoldsThroughAnUpgradeAndBack(t *testing.T) {
	t.Run("0.7.0", func(t *testing.T) {
		program := buildOf(t, "0.7.0")
		old := newSite(t)
		old.start(program)
		require.Zero(t, old.try(program, "migrate", "finalize").code)
		old.call("POST", "tasks/declare", `{"app":"shop"}`)
		old.call("POST", "tasks/register", workerOf070, false)
		for range 60 {
			const job = `{"queue":"shop.normal","headers":{"waggle-task":"resize"},"payload":{"customer":%q}}`
			old.call("POST", "push", `{"items":[`+job+`,`+job+`]}`, customers[0], customers[1])
		}

		a := &limitedApp{T: t, running: map[string][]client.Ack{}, starts: map[string][]popTimes{}}
		a.work(old)

		t.Log("both releases serve it")
		current := &site{T: t, database: old.database, conn: old.conn}
		current.start("")
		current.call("POST", "tasks/register", workerOf070, true)
		a.work(old, current)

		const override = `{"app":"shop","name":"resize","concurrency":9}`
		require.Equal(t, http.StatusConflict, current.request("POST", "tasks/limits/set", override).Status)
		require.Contains(t, current.request("POST", "tasks/register", workerWithNamedLimit, false).Body,
			"migration_required")

		t.Log("it is finalized, and no worker has renewed it")
		old.stop()
		current.run("migrate", "finalize")
		a.work(current)

		t.Log("it is shared")
		testkit.Eventually(t, "a renewal has shared the limit", func() bool {
			current.call("POST", "tasks/register", workerOf070, true)
			return current.holds("exists (select from waggle.limit_app)")
		})
		a.work(current)
		require.True(t, current.holds("exists (select from waggle.limit_log)"))

		t.Log("it is rolled back")
		current.stop()
		current.run("migrate", "down", "--target-version", "32")
		old.start(program)
		clear(a.starts) // the balances of rates are lost
		a.work(old)
	})
}
