package storagetest

import (
	"context"
	"crypto/rand"
	"strconv"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type options = map[string]any

var (
	tenant     = broker.DefaultTenant
	toTiered   = options{"storage": "tiered"}
	toDatabase = options{"storage": "database"}
)

type fixture struct {
	*testing.T
	*featuretest.Plane
	conn *pgx.Conn
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	plane := featuretest.New(t)
	return &fixture{T: t, Plane: plane, conn: testkit.ConnectTo(t, plane.URL)}
}

// useDefaults replaces the broker by one with --default-queue-options.
func (f *fixture) useDefaults(document string) {
	defaults, err := broker.ParseQueueDefaults(document)
	require.NoError(f, err)
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(f, err)

	f.Env.Broker = broker.New(broker.Config{
		DB: f.Env.DB, IDs: ids, Logger: zap.NewNop(), Registerer: prometheus.NewRegistry(), QueueDefaults: defaults,
	})
	f.Cleanup(f.Env.Broker.Close)
}

func (f *fixture) configure(queue string, o options) error {
	_, err := f.Env.Broker.Configure(f.Context(), broker.ConfigureRequest{Tenant: tenant, Queue: queue, Options: o})
	return err
}

func (f *fixture) preview(queue string, o options) error {
	request := broker.ConfigureRequest{Tenant: tenant, Queue: queue, Options: o}
	_, _, err := f.Env.Broker.PreviewQueue(f.Context(), request, 0)
	return err
}

// push stores one segment that is larger than a reference.
func (f *fixture) push(queue string) {
	items := make([]broker.PushItem, 20)
	for i := range items {
		items[i] = broker.PushItem{Queue: queue, Partition: "0", Payload: []byte(strconv.Quote(rand.Text()))}
	}
	require.Equal(f, broker.Queued, f.Env.Broker.Push(f.Context(), tenant, "", items)[0].Status)
}

func (f *fixture) register(name, store string) uuid.UUID {
	entry := cluster.Registration{StartID: uuid.New(), Name: name, Build: schema.ThisBuild("v"), ObjectStore: store}
	require.NoError(f, cluster.Admit(f.Context(), f.Env.DB, entry))
	return entry.StartID
}

func (f *fixture) migration() *schema.Migration {
	m, err := schema.OpenMigration(f.Context(), f.URL, schema.Options{Logger: zap.NewNop()})
	require.NoError(f, err)
	f.Cleanup(func() { m.Close(context.Background()) })
	return m
}

func (f *fixture) number(query string, args ...any) (n int64) {
	require.NoError(f, f.conn.QueryRow(f.Context(), query, args...).Scan(&n))
	return n
}

func (f *fixture) floor() int { return int(f.number(`select record_floor from waggle.gate`)) }

// isTiered also checks that the option never comes without the format.
func (f *fixture) isTiered(queue string) bool {
	tiered := f.number(`select (options @> '{"storage": "tiered"}')::int from waggle.queue where name = $1`, queue) == 1
	if tiered {
		const format = `select least(write_format, read_floor) from waggle.queue where name = $1`
		require.EqualValues(f, 5, f.number(format, queue))
		require.Equal(f, 5, f.floor())
	}
	return tiered
}
