package tenantledger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"waggle/internal/testkit"
)

const (
	secret = "the secret of the tenant ledger's tokens"
	// drainPatience is how long the final deliveries may stall. It outlasts several leases.
	drainPatience = 20 * time.Second
	// examples is how much evidence of one fault is printed.
	examples = 4
)

// requestKinds must all succeed again after the restore.
var requestKinds = []string{
	"push", "repeated push", "transaction", "pop", "fetch", "Kafka produce", "Kafka fetch", "SQS send", "SQS receive",
}

// Settings returns the environment variables that the brokers need. They turn on tokens and tenancy.
func Settings() []string {
	return []string{"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET=" + secret, "WAGGLE_JWT_TENANT_CLAIM=tenant"}
}

// Token returns an administrator's token for a tenant, which is a UUID, or * for an operator.
func Token(t testing.TB, tenant string) string { return testkit.SignToken(t, secret, "admin", tenant) }

// Load is a producer and a consumer for each tenant and broker.
type Load struct {
	history *history
	tenants map[string]*tenant
	workers []*worker
	stop    chan struct{}
	running sync.WaitGroup
}

// Start starts the load. The brokers need Kafka and SQS listeners, and a finalized database.
func Start(t testing.TB, brokers testkit.Cluster) *Load {
	t.Helper()
	l := &Load{history: newHistory(), tenants: map[string]*tenant{}, stop: make(chan struct{})}
	for _, name := range []string{"a", "b"} {
		l.tenants[name] = newTenant(name, Token(t, uuid.NewString()))
		for _, broker := range brokers {
			l.workers = append(l.workers, newWorker(t, l.history, l.tenants[name], broker))
		}
	}

	ctx := t.Context()
	t.Cleanup(l.running.Wait)
	for _, w := range l.workers {
		// An operation that is listed twice is chosen twice as often.
		writes := []operation{w.push, w.push, w.push, w.resend, w.pushInTransaction, w.produceToKafka, w.sendToSQS}
		reads := []operation{w.consume, w.consume, w.consume, w.ackLate, w.fetch, w.fetchFromKafka, w.receiveFromSQS}
		l.running.Go(func() { w.repeat(ctx, l.stop, writes) })
		l.running.Go(func() { w.repeat(ctx, l.stop, reads) })
	}
	return l
}

// Backup runs a function that takes the backup. It must hold all that was acknowledged before the call, and nothing
// that is sent after it.
func (l *Load) Backup(take func()) {
	l.history.enter(duringBackup)
	take()
	l.history.enter(afterBackup)
}

// Restore runs a function that takes the database back to the backup.
func (l *Load) Restore(restore func()) {
	l.history.enter(duringRestore)
	restore()
	l.history.enter(afterRestore)
}

// AwaitProgress waits until each broker has stored that many more pushes of each tenant, and has served its pops. If
// one stalls, the test fails but continues, so that the audit still runs.
func (l *Load) AwaitProgress(t testing.TB, pushes int64) {
	t.Helper()
	l.inParallel(t, func(w *worker) error {
		pushGoal, popGoal := w.pushed.Load()+pushes, w.popped.Load()+pushes/4
		remaining := func() int64 { return max(0, pushGoal-w.pushed.Load()) + max(0, popGoal-w.popped.Load()) }

		for before := remaining(); before > 0; before = remaining() {
			err := retry(t.Context(), func() error {
				if remaining() < before {
					return nil
				}
				return fmt.Errorf("stalled %s with %d pushes and %d pops to go; the last error was: %v",
					l.history.now(), pushGoal-w.pushed.Load(), popGoal-w.popped.Load(), w.lastError.Load())
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Finish stops the load, uses every partition through every broker, drains the groups, and fails the test if a promise
// was broken.
func (l *Load) Finish(t testing.TB) {
	t.Helper()
	close(l.stop)
	l.running.Wait()

	l.inParallel(t, func(w *worker) error { return pushEverywhere(t.Context(), w) })
	l.inParallel(t, func(w *worker) error { return readEverything(t.Context(), w) })
	l.inParallel(t, func(w *worker) error { return l.drain(t.Context(), w) })

	served := l.history.summary()
	t.Logf("messages after the restore: %v", served)
	for _, kind := range requestKinds {
		if served[kind] == 0 {
			t.Errorf("no %s moved a message after the restore", kind)
		}
	}

	found := l.history.audit(l.groupsOf)
	for _, kind := range slices.Sorted(maps.Keys(found)) {
		evidence := found[kind]
		shown := evidence[:min(len(evidence), examples)]
		t.Errorf("%s (%d):\n%s", kind, len(evidence), strings.Join(shown, "\n"))
	}
}

func (l *Load) groupsOf(p place) []string { return l.tenants[p.Tenant].groupsOf(p.Queue) }

func (l *Load) inParallel(t testing.TB, task func(*worker) error) {
	var tasks sync.WaitGroup
	for _, w := range l.workers {
		tasks.Go(func() {
			if err := task(w); err != nil {
				t.Errorf("%s: %v", w, err)
			}
		})
	}
	tasks.Wait()
}

// pushEverywhere finds a cache entry that is wrong for good, also if the load has not met it.
func pushEverywhere(ctx context.Context, w *worker) error {
	for some := range slices.Chunk(w.tenant.partitions(), 8) {
		if err := retry(ctx, func() error { return w.pushTo(ctx, some...) }); err != nil {
			return fmt.Errorf("push to %v: %w", some, err)
		}
	}
	return nil
}

func readEverything(ctx context.Context, w *worker) error {
	for _, partition := range w.tenant.partitions() {
		err := retry(ctx, func() error {
			log, err := w.readLog(ctx, partition)
			if err == nil {
				w.history.noteLog(w.broker, partition, log)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("read %s: %w", partition, err)
		}
	}
	return nil
}

// drain consumes until the tenant's groups have everything, or until they stall. It returns the last error of a stall.
func (l *Load) drain(ctx context.Context, w *worker) (err error) {
	least, progressed := 0, time.Now()
	for time.Since(progressed) < drainPatience {
		missing := slices.DeleteFunc(l.history.undelivered(l.groupsOf), func(d delivery) bool {
			return d.message.Tenant != w.tenant.name
		})
		if len(missing) == 0 {
			return nil
		}
		if len(missing) != least {
			least, progressed = len(missing), time.Now()
		}

		// The order is random, so the workers seldom choose the same group.
		var done groupAcks
		done, err = w.pop(ctx, missing[0].message.Queue, missing[0].group)
		if len(done.acks) > 0 {
			err = w.ack(ctx, done)
		}
		testkit.BackOff(ctx)
	}
	return err
}

// retry calls a function until it succeeds, or returns its error after testkit.Timeout.
func retry(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; testkit.BackOff(ctx) {
		if err := attempt(); err == nil || time.Since(began) > testkit.Timeout {
			return err
		}
	}
}
