package step

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature"
	"waggle/feature/step/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// signalsPerTurn bounds the signals of one app that share a transaction.
const signalsPerTurn = 250

var errSignalQuota = feature.Refuse(http.StatusForbidden, "signals_quota_exceeded",
	"the tenant has reached --max-signals; raise the limit, or wait until signals are seven days old")

// Signal is a signal to send. The caller has checked its names and limits.
type Signal struct {
	// App and Name identify it in its tenant.
	App, Name string
	// Value is JSON text, or empty.
	Value []byte
	// Request, if set, is the same in all tries of one send. The signal is no duplicate for the send that stored it.
	Request string
}

// Send stores a signal, unless its app has one of that name. Its waits end shortly afterwards.
func (s *Service) Send(ctx context.Context, tenant uuid.UUID, signal Signal) (duplicate bool, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admitSignal(ctx, tenant, signal); err != nil {
		return false, err
	}

	app := store.App{Tenant: tenant, Name: signal.App}
	request := cmp.Or(signal.Request, uuid.NewString())
	stored, err := s.storeSignal(ctx, app, signal, request)
	if err != nil {
		return false, err
	}
	if stored.Request != request {
		return true, nil
	}

	if stored.IsNew {
		s.signals.Add(tenant, 1)
		s.events.WithLabelValues("signalled").Inc()
	}
	s.signalLanes.add(app, signal.Name, signalProgress{})
	return false, nil
}

// storeSignal commits a new signal together with its audit entry.
func (s *Service) storeSignal(
	ctx context.Context, app store.App, signal Signal, request string,
) (stored store.StoredSignal, _ error) {
	var audited audit.Pending
	err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		audited = audit.Pending{} // of an earlier attempt
		value, err := s.encodeSignal(ctx, tx.Tx(), app, signal)
		if err != nil {
			return err
		}
		stored, err = store.InsertSignal(ctx, tx.Tx(), app, signal.Name, request, value)
		if err != nil || !stored.IsNew {
			return err
		}

		audited, err = audit.Insert(ctx, tx.Tx(), audit.Change{
			Tenant: app.Tenant, Action: "signal.send", Target: signal.Name, Details: audit.Values{"app": app.Name},
		})
		return err
	})
	audited.End(err)
	return stored, err
}

// Forget deletes a signal, and reports whether there was one. The waits that it has ended keep their outcome.
func (s *Service) Forget(ctx context.Context, tenant uuid.UUID, app, name string) (forgotten bool, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admitSender(ctx, tenant, app); err != nil {
		return false, err
	}

	var audited audit.Pending
	err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) (err error) {
		audited = audit.Pending{} // of an earlier attempt
		forgotten, err = store.ForgetSignal(ctx, tx.Tx(), store.App{Tenant: tenant, Name: app}, name)
		if err != nil || !forgotten {
			return err
		}

		audited, err = audit.Insert(ctx, tx.Tx(), audit.Change{
			Tenant: tenant, Action: "signal.forget", Target: name, Details: audit.Values{"app": app},
		})
		return err
	})
	audited.End(err)
	if err == nil && forgotten {
		s.signals.Add(tenant, -1)
	}
	return forgotten, err
}

func (s *Service) admitSignal(ctx context.Context, tenant uuid.UUID, signal Signal) error {
	if err := s.admitSender(ctx, tenant, signal.App); err != nil {
		return err
	}
	if err := s.admitValue(ctx, signal.Value); err != nil {
		return err
	}
	return s.requireSignalRoom(ctx, tenant, signal)
}

func (s *Service) admitSender(ctx context.Context, tenant uuid.UUID, app string) error {
	if err := requireForApp(ctx, app, grant.ToProduce); err != nil {
		return err
	}
	if err := s.signals.Allow(tenant, 1); err != nil {
		return err
	}
	return s.env.DB.RequireStep(ctx, migration.Steps)
}

// encodeSignal encrypts the value if any queue of the app is encrypted, or could still be created so.
func (s *Service) encodeSignal(ctx context.Context, tx pg.Tx, app store.App, signal Signal) (store.Value, error) {
	queues := queuesOf(app.Name)
	options, err := store.ReadOptions(ctx, tx, app.Tenant, queues)
	if err != nil {
		return store.Value{}, err
	}

	seals := slices.ContainsFunc(options, s.seals) || len(options) < len(queues) && s.env.Keys.CanSeal()
	return encode(signal.Value, seals, s.env.Keys.Signal(app.Tenant, app.Name, signal.Name))
}

// signalProgress says where a signal may have waits left. The zero value stands for everywhere.
type signalProgress struct {
	// history is that in which the others were ended.
	history pg.History
	left    []store.SignalWaits
}

// endSignalWaits is one transaction. It returns the signals that have more waits than that can take.
func (s *Service) endSignalWaits(
	ctx context.Context, app store.App, signals map[string]signalProgress,
) (left map[string]signalProgress, _ error) {
	history := s.env.DB.CurrentHistory()
	ctx = pg.InHistory(ctx, history)
	selected := selectWaits(app, signals, history)

	var ended []store.EndedWaits
	w := waking{tenant: app.Tenant, queues: queuesOf(app.Name)}
	w.find = func(batch *pgx.Batch) {
		store.EndSignalWaits(batch, app, selected, wakeJobs/len(signals), wakeBytes/len(signals), &ended)
	}
	w.found = func(tx *pg.BundleTx) map[int64][]uuid.UUID {
		left = leftAfter(selected, ended, history)
		clearSignals(tx, app, firstTimes(selected, ended), left)

		jobs := map[int64][]uuid.UUID{}
		for _, waits := range ended {
			jobs[waits.Queue] = append(jobs[waits.Queue], waits.Jobs...)
		}
		return jobs
	}
	if err := s.wake(ctx, w); err != nil {
		return nil, err
	}
	return left, nil
}

func selectWaits(app store.App, signals map[string]signalProgress, history pg.History) (selected []store.SignalWaits) {
	for name, progress := range signals {
		if progress.left != nil && progress.history == history {
			selected = append(selected, progress.left...)
			continue
		}
		for _, queue := range queuesOf(app.Name) {
			selected = append(selected, store.SignalWaits{Queue: queue, Signal: name})
		}
	}
	return selected
}

func leftAfter(selected []store.SignalWaits, ended []store.EndedWaits, history pg.History) map[string]signalProgress {
	left := map[string]signalProgress{}
	for _, waits := range ended {
		if waits.More {
			next := selected[waits.Index]
			next.From = waits.Jobs[len(waits.Jobs)-1]
			next.StoredAt = cmp.Or(next.StoredAt, waits.StoredAt)
			left[next.Signal] = signalProgress{history: history, left: append(left[next.Signal].left, next)}
		}
	}
	return left
}

// firstTimes returns the time that each signal had in its first turn. It can have been forgotten and sent again since.
func firstTimes(selected []store.SignalWaits, ended []store.EndedWaits) map[string]time.Time {
	times := map[string]time.Time{}
	for _, waits := range ended {
		of := selected[waits.Index]
		times[of.Signal] = cmp.Or(of.StoredAt, waits.StoredAt)
	}
	return times
}

// clearSignals leaves a signal pending if it has waits left, or is not the one of the first turn.
func clearSignals(tx *pg.BundleTx, app store.App, times map[string]time.Time, left map[string]signalProgress) {
	var names []string
	var storedAt []time.Time
	for name, at := range times {
		if _, hasMore := left[name]; !hasMore {
			names = append(names, name)
			storedAt = append(storedAt, at)
		}
	}
	store.QueueClearSignals(tx, app, names, storedAt)
}
