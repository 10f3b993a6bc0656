package audittrail

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/sync/errgroup"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	adminstore "waggle/feature/admin/store"
	"waggle/feature/cron"
	"waggle/feature/timer"
	"waggle/internal/domain/audit"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// fixture is a service with a tenant of its own, on a shared database. Its logger samples.
type fixture struct {
	*Service
	t      *testing.T
	ctx    context.Context
	env    feature.Env
	conn   *pgx.Conn
	proxy  *pgtest.Proxy
	tenant uuid.UUID
	logs   *observer.ObservedLogs
}

func TestTrail(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	conn, proxy := testkit.ConnectTo(t, url), pgtest.NewProxy(t, url)
	env := featuretest.Open(t, proxy.URL(), nil).Env

	for name, test := range map[string]func(*fixture){
		"a change needs its entry":        (*fixture).atomicity,
		"a lost commit gives one entry":   (*fixture).lostCommit,
		"work is stored with each batch":  (*fixture).work,
		"unknown outcomes are marked":     (*fixture).unknownOutcome,
		"entries wait for the database":   (*fixture).outage,
		"racing workers make one entry":   (*fixture).race,
		"pages and filters":               (*fixture).pages,
		"any text is stored and is found": (*fixture).texts,
	} {
		t.Run(name, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			service := New(env.DB, zap.New(zapcore.NewSamplerWithOptions(core, time.Hour, 1, 0)))
			ctx := audit.WithActor(t.Context(), service.Trail(), audit.Actor{Subject: "ada"})
			test(&fixture{service, t, ctx, env, conn, proxy, uuid.New(), logs})
		})
	}
}

func (f *fixture) change(queue string) audit.Change {
	return audit.Change{Tenant: f.tenant, Action: "queue.purge", Queue: queue}
}

func (f *fixture) page(query client.AuditQuery) Page {
	page, err := f.List(f.t.Context(), Scope{Tenant: f.tenant}, query)
	require.NoError(f.t, err)
	return page
}

func (f *fixture) stored() (descriptions []string) {
	for _, entry := range f.page(client.AuditQuery{Limit: 1000}).Rows {
		descriptions = append(descriptions, Describe(entry))
	}
	return descriptions
}

func (f *fixture) logged() int { return f.logs.FilterMessage(LogMessage).Len() }

// refuseEntries makes inserts fail until the returned function is called.
func (f *fixture) refuseEntries() func() {
	testkit.RunSQL(f.t, f.conn, "alter table waggle.audit_entry add constraint refused check (false) not valid")
	return func() { testkit.RunSQL(f.t, f.conn, "alter table waggle.audit_entry drop constraint refused") }
}

func (f *fixture) create(queue string) error {
	_, err := f.env.Broker.Configure(f.ctx, broker.ConfigureRequest{Tenant: f.tenant, Queue: queue})
	return err
}

func (f *fixture) atomicity() {
	defer f.refuseEntries()()
	require.Error(f.t, f.create("q"))

	queues, err := adminstore.ListQueues(f.ctx, f.db, f.tenant, nil)
	require.NoError(f.t, err)
	require.Empty(f.t, queues)
	require.Zero(f.t, f.logged())
}

func (f *fixture) lostCommit() {
	for i, moment := range []pgtest.Moment{pgtest.BeforeServer, pgtest.BeforeAnswer} {
		cut := f.proxy.CutOnCommit(moment)
		require.NoError(f.t, f.create(strconv.Itoa(i)))
		<-cut
		require.Len(f.t, f.stored(), i+1)
		require.Equal(f.t, i+1, f.logged())
	}
}

func (f *fixture) work() {
	ctx, leave := context.WithCancel(f.ctx)
	ctx, work := audit.Begin(ctx, f.change("q"))
	for _, result := range []error{nil, errors.New("rolled back"), nil} {
		err := f.db.Write(ctx, func(tx pg.Tx) error {
			audit.Count(tx, "messages", 2)
			return result
		})
		require.ErrorIs(f.t, err, result)
	}
	want := []string{"outcome partial, messages: 4"}
	require.Equal(f.t, want, f.stored(), "this is what a crash would leave")

	audit.CountCommitted(ctx, "messages", 1)
	leave()
	work.End(ctx, ctx.Err())
	require.Equal(f.t, []string{"outcome partial, messages: 5"}, f.stored())
	require.Equal(f.t, 1, f.logged())
}

func (f *fixture) unknownOutcome() {
	ctx, work := audit.Begin(f.ctx, f.change("q"))
	work.End(ctx, pg.ErrUnknownOutcome)
	ctx, work = audit.Begin(f.ctx, f.change("q"))
	audit.NoteFailure(ctx, pg.ErrUnknownOutcome)
	work.End(ctx, errors.New("reworded"))
	require.Equal(f.t, []string{"outcome unknown", "outcome unknown"}, f.stored())

	pending, err := audit.Insert(f.ctx, f.conn, f.change("q"))
	require.NoError(f.t, err)
	pending.End(pg.ErrUnknownOutcome)
	require.Equal(f.t, 3, f.logs.FilterField(zap.String("outcome", "unknown")).Len())
}

func (f *fixture) outage() {
	accept := f.refuseEntries()
	for range maxBacklog + 1 {
		audit.Record(f.ctx, f.change("q"))
	}
	accept()
	require.Equal(f.t, maxBacklog+1, f.logged())
	require.Equal(f.t, 1, f.logs.FilterField(zap.String("code", "WG0543")).Len())

	ctx, stop := context.WithCancel(f.t.Context())
	var running errgroup.Group
	running.Go(func() error { return f.Run(ctx) })
	testkit.Eventually(f.t, "the backlog is stored", func() bool { return len(f.backlog) < 10 })
	stop()
	require.NoError(f.t, running.Wait())

	first := f.page(client.AuditQuery{Limit: 1000})
	require.Len(f.t, first.Rows, MaxPage)
	require.Len(f.t, f.page(client.AuditQuery{Limit: 1000, After: first.NextAfter}).Rows, maxBacklog-MaxPage)
}

func (f *fixture) race() {
	schedules := cron.New(f.env, timer.New(f.env, 10), nil, 10)
	message := broker.PushItem{Queue: "q", Payload: []byte("1")}
	daily := cron.Definition{Name: "s", Cron: "@daily", Timezone: "UTC", CatchUp: "last", Message: message}
	group := broker.ConfigureGroupRequest{Tenant: f.tenant, Queue: "q", Group: "g", Delivery: new(broker.PerKey)}

	var workers errgroup.Group
	for range 6 {
		workers.Go(func() error {
			queueErr := f.create("q")
			_, scheduleErr := schedules.Put(f.ctx, f.tenant, uuid.NewString(), daily)
			_, groupErr := f.env.Broker.ConfigureGroup(f.ctx, group)
			return errors.Join(queueErr, scheduleErr, groupErr)
		})
	}
	require.NoError(f.t, workers.Wait())
	require.Len(f.t, f.stored(), 3)
}

func (f *fixture) pages() {
	queues := []string{"a", "b", "c", "d", "e"}
	for _, queue := range queues {
		audit.Record(f.ctx, f.change(queue))
	}
	audit.Record(f.ctx, audit.Change{Tenant: uuid.New(), Action: "queue.purge"})
	audit.Record(f.ctx, audit.Change{Tenant: f.tenant, Cluster: true, Action: "cluster.switch"})
	testkit.RunSQL(f.t, f.conn, "update waggle.audit_entry set recorded_at = now() - interval '2 hours'")

	var listed []string
	for page := (Page{Truncated: true}); page.Truncated; {
		page = f.page(client.AuditQuery{Limit: 2, After: page.NextAfter, Subject: "ada", MaxAge: 3 * time.Hour})
		for _, entry := range page.Rows {
			listed = append(listed, entry.Queue)
		}
	}
	require.ElementsMatch(f.t, queues, listed, "entries of the same time are neither skipped nor repeated")

	for _, query := range []client.AuditQuery{
		{Queue: "x"}, {Subject: "x"}, {Action: "x"}, {MaxAge: time.Hour}, {Since: time.Now().Add(-time.Hour)},
	} {
		require.Empty(f.t, f.page(query).Rows, query)
	}
}

func (f *fixture) texts() {
	for _, text := range []string{"a\x00b", "\xff\xed\xa0\x80", "\x1b[2J\n", `'"\u0000`, strings.Repeat("é", 1<<18)} {
		ctx := audit.WithActor(f.ctx, f.Trail(), audit.Actor{Subject: text, Address: text, ForwardedFor: text})
		change := f.change(text)
		change.New = audit.Values{text: []any{audit.Values{text: text}}}
		audit.Record(ctx, change)
		require.Len(f.t, f.page(client.AuditQuery{Queue: text, Subject: text}).Rows, 1)
	}
}
