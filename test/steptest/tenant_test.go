package steptest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
)

// A signal is sent at the moment of a worker's line, or at one of these.
const beforeSubmit, afterAllSubmits = "first", "last"

var signalMoments = []string{beforeSubmit, beforeWait, afterWait, beforeWait, afterAllSubmits}

// tenant uses the same app, orders and signal names as every other.
type tenant struct {
	t           *testing.T
	id, journal string
	environ     []string
	shop        *shop
	workers     [2]*testkit.Process
	orders      []*order
	reviews     []*review
	senders     sync.WaitGroup
}

// order has two senders of its signal, which start at its moment. Neither sends again once it is acknowledged.
type order struct {
	number int
	moment string
	handle *task.Handle[receipt]
	once   sync.Once
	// wasFirst has what each sender was told. A send that had failed can have been stored, so its retry is told false.
	wasFirst, hasRetried [2]bool
}

func newTenant(t *testing.T, brokers testkit.Cluster, encrypted bool) *tenant {
	n := &tenant{t: t, id: uuid.NewString(), journal: filepath.Join(t.TempDir(), "journal")}
	c := testkit.NewClientOf(t, client.Config{URLs: brokers.URLs(), Tenant: n.id})
	options := map[string]any{"encryptionEnabled": encrypted, "deliveryLimit": 0}
	_, err := c.Configure(t.Context(), client.Configuration{Queue: "shop.normal", Options: options})
	require.NoError(t, err)
	n.shop = newShop(c, nil)

	for number := range rounds * ordersPerRound {
		n.orders = append(n.orders, &order{number: number, moment: signalMoments[number%len(signalMoments)]})
	}
	t.Cleanup(n.senders.Wait)

	n.environ = []string{
		"WAGGLE_URL=" + strings.Join(brokers.URLs(), ","), "WAGGLE_TENANT=" + n.id, journalVariable + "=" + n.journal,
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
	n.workers[i] = testkit.StartProgram(n.t, os.Args[0], n.environ, &listener{tenant: n})
}

// listener receives the standard output of one worker.
type listener struct {
	*tenant
	unfinished string
}

// Write sends the signals whose moment has come.
func (l *listener) Write(output []byte) (int, error) {
	lines := strings.Split(l.unfinished+string(output), "\n")
	l.unfinished = lines[len(lines)-1]

	for _, line := range lines[:len(lines)-1] {
		var moment string
		var number int
		_, err := fmt.Sscan(line, &moment, &number)
		if !assert.NoError(l.t, err, line) {
			continue
		}

		o := l.orders[number]
		if moment == o.moment {
			l.pay(o)
		}
	}
	return len(output), nil
}

func (n *tenant) payment(o *order, sender int) string {
	return fmt.Sprintf("%s%s-%d-%d", secretPrefix, n.id, o.number, sender)
}

// pay starts the order's senders, unless they have started. The result waits until both are acknowledged.
func (n *tenant) pay(o *order) (wait func()) {
	var sending sync.WaitGroup
	o.once.Do(func() {
		sending.Add(len(o.wasFirst))
		for sender := range o.wasFirst {
			n.senders.Go(func() {
				defer sending.Done()
				o.hasRetried[sender] = n.insist(func(ctx context.Context) (err error) {
					o.wasFirst[sender], err = n.shop.Signal(ctx, signalName(o.number), n.payment(o, sender))
					return err
				})
			})
		}
	})
	return sending.Wait
}

// insist repeats a request through an outage.
func (n *tenant) insist(request func(context.Context) error) (hasRetried bool) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testkit.Timeout)
	defer cancel()

	err := request(ctx)
	for err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrInvalid) {
		hasRetried = true
		testkit.BackOff(ctx)
		err = request(ctx)
	}
	assert.NoError(n.t, err)
	return hasRetried
}

func (n *tenant) submit(orders []*order) {
	for _, o := range orders {
		if o.moment == beforeSubmit {
			n.pay(o)()
		}
		n.insist(func(ctx context.Context) (err error) {
			o.handle, err = n.shop.checkout.Submit(ctx, cart{o.number})
			return err
		})
		testkit.Pause(0, 80*time.Millisecond)
	}
}

// awaitOrders requires each checkout to end with the payment that has won.
func (n *tenant) awaitOrders() {
	ctx, cancel := context.WithTimeout(n.t.Context(), testkit.Timeout)
	defer cancel()
	for _, o := range n.orders {
		if o.moment == afterAllSubmits {
			n.pay(o)
		}
	}

	var receipts []receipt
	for _, o := range n.orders {
		result, err := o.handle.Result(ctx)
		if err != nil {
			status, _ := o.handle.Status(n.t.Context()) // it is only evidence
			require.NoError(n.t, err, "order %d, paid at %q, is %+v\n%s\n%s",
				o.number, o.moment, status, n.workers[0].Log.Tail(5), n.workers[1].Log.Tail(5))
		}
		receipts = append(receipts, result)
	}

	n.senders.Wait()
	for i, o := range n.orders {
		winner := slices.Index([]string{n.payment(o, 0), n.payment(o, 1)}, receipts[i].Payment)
		require.Equal(n.t, o.number, receipts[i].Order)
		require.NotEqual(n.t, -1, winner, "%+v", receipts[i])
		require.True(n.t, o.wasFirst[winner] || o.hasRetried[winner], "the winner of order %d was not told", o.number)
		require.False(n.t, o.wasFirst[1-winner], "the loser of order %d was told that it had won", o.number)
	}
}

// auditJournal requires one discount, one charge, one payment and one child for each job.
func (n *tenant) auditJournal() {
	journal, err := os.ReadFile(n.journal)
	require.NoError(n.t, err)

	type fact struct{ event, job string }
	values, counts := map[fact]string{}, map[string]int{}
	// A run that began before the charge was stored may repeat it, because it can have lost its lease.
	beganAfterCharge := map[string]bool{}
	for line := range strings.Lines(string(journal)) {
		var event, job, run, value string
		_, err := fmt.Sscan(line, &event, &job, &run, &value)
		require.NoError(n.t, err)
		counts[event]++

		switch event {
		case "began":
			beganAfterCharge[run] = values[fact{"charged", job}] != ""
		case "charging":
			require.False(n.t, beganAfterCharge[run], "the stored step of job %s ran again", job)
		default:
			require.Contains(n.t, []string{"", value}, values[fact{event, job}], "job %s was %s twice", job, event)
			values[fact{event, job}] = value
		}
	}
	require.GreaterOrEqual(n.t, len(values), 4*len(n.orders))
	n.t.Logf("%d orders: %v", len(n.orders), counts)
}
