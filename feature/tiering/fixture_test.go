package tiering_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/tiering"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

var errOutage = errors.New("the bucket is down")

type options = map[string]any

func TestMain(m *testing.M) { testkit.Main(m) }

// bucket is a store whose objects a test can age, and whose clock it can shift.
type bucket struct {
	*memstore.Store
	location string
	ages     map[string]time.Duration
	ahead    time.Duration
}

func newBucket() *bucket {
	return &bucket{Store: memstore.New(), location: "s3://b/p", ages: map[string]time.Duration{}}
}

func (b *bucket) Location() string { return b.location }

func (b *bucket) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	return b.Store.List(ctx, folder, func(info objectstore.Info) error {
		info.Modified = info.Modified.Add(b.ahead - b.ages[info.Name])
		return visit(info)
	})
}

func isData(name string) bool {
	return !strings.Contains(name, "/beacons/") && !strings.HasPrefix(name, objectstore.CheckFolder)
}

func (b *bucket) objects() []string {
	return slices.DeleteFunc(b.Names(), func(name string) bool { return !isData(name) })
}

// duringUpload runs a function in the next upload of bodies, which fails with its error.
func (b *bucket) duringUpload(run func() error) {
	b.SetHook(func(_ context.Context, operation, name string) error {
		if operation != "put" || !isData(name) {
			return nil
		}
		b.SetHook(nil)
		return run()
	})
}

// fixture is a leader whose jobs run only when the test says so.
type fixture struct {
	t        *testing.T
	ctx      context.Context
	plane    *featuretest.Plane
	db       *pg.DB
	conn     *pgx.Conn
	fenced   *pg.Fenced
	bucket   *bucket
	service  *tiering.Service
	registry *prometheus.Registry
}

// newFixture has the empty tiered queue q.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, newBucket())
	f.configure("q", options{"storage": "tiered"})
	return f
}

// newTiered has one object with two bodies of q, and a beacon.
func newTiered(t *testing.T) *fixture {
	f := newFixture(t)
	f.push("q", "p", 1000, 1000)
	require.EqualValues(t, 2, f.move())
	f.sweep()
	return f
}

func openFixture(t *testing.T, url string, b *bucket) *fixture {
	plane := featuretest.Open(t, url, nil)
	f := &fixture{t: t, ctx: t.Context(), plane: plane, db: plane.Env.DB, conn: testkit.ConnectTo(t, url), bucket: b}
	f.fenced, _ = plane.Lead(t)
	_, err := f.db.EnsureInstallation(f.ctx)
	require.NoError(t, err)
	for _, index := range schema.Indexes() {
		if index.Name == "segment_object" {
			f.exec(strings.Replace(index.SQL, "concurrently", "", 1))
		}
	}
	f.use(tiered.NewReader(t, b))
	return f
}

func (f *fixture) use(reader *objectread.Reader) {
	env := f.plane.Env
	f.registry = prometheus.NewRegistry()
	env.Registerer = f.registry
	f.service = tiering.New(env, reader)
}

// dump returns a copy of the database that has another cluster ID.
func (f *fixture) dump() *fixture {
	c := openFixture(f.t, pgtest.New(f.t, pgtest.Finalized()).URL, f.bucket)
	c.exec("delete from waggle.object_state")
	c.exec("delete from waggle.setting")
	tables := []string{"queue", "partition", "segment", "object", "object_state", "object_beacon", "setting"}
	for _, table := range tables {
		var rows bytes.Buffer
		_, err := f.conn.PgConn().CopyTo(f.ctx, &rows, "copy waggle."+table+" to stdout")
		require.NoError(f.t, err)
		_, err = c.conn.PgConn().CopyFrom(f.ctx, &rows, "copy waggle."+table+" from stdin")
		require.NoError(f.t, err)
	}
	c.exec("select setval(pg_get_serial_sequence('waggle.object', 'id'), max(id)) from waggle.object")
	return c
}

// physicalCopy keeps the cluster ID, and pretends to be on another server.
func (f *fixture) physicalCopy() *fixture {
	c := f.dump()
	c.exec("update waggle.installation set cluster_id = $1", f.cluster())
	c.exec("update waggle.object_beacon set writer = 'another server'")
	return c
}

func (f *fixture) cluster() (id string) {
	require.NoError(f.t, f.conn.QueryRow(f.ctx, "select cluster_id::text from waggle.installation").Scan(&id))
	return id
}

func (f *fixture) exec(statement string, args ...any) {
	f.t.Helper()
	testkit.RunSQL(f.t, f.conn, statement, args...)
}

func (f *fixture) count(rows string) (n int) {
	f.t.Helper()
	require.NoError(f.t, f.conn.QueryRow(f.ctx, "select count(*) from waggle."+rows).Scan(&n))
	return n
}

func (f *fixture) references() int { return f.count("segment where object_id is not null") }

func (f *fixture) configure(queue string, o options) {
	f.t.Helper()
	request := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: queue, Options: o}
	_, err := f.plane.Env.Broker.Configure(f.ctx, request)
	require.NoError(f.t, err)
}

// pushYoung appends one segment of at least each size.
func (f *fixture) pushYoung(queue, partition string, sizes ...int) {
	for _, size := range sizes {
		random := make([]byte, size)
		_, _ = rand.Read(random)
		payload := `"` + base64.StdEncoding.EncodeToString(random) + `"`
		items := []broker.PushItem{{Queue: queue, Partition: partition, Payload: []byte(payload)}}
		result := f.plane.Env.Broker.Push(f.ctx, broker.DefaultTenant, "", items)[0]
		require.EqualValues(f.t, "queued", result.Status, result.Cause)
	}
}

// push also makes all segments two hours older.
func (f *fixture) push(queue, partition string, sizes ...int) {
	f.pushYoung(queue, partition, sizes...)
	f.ageSegments()
}

func (f *fixture) ageSegments() {
	f.exec("update waggle.segment set created_at = created_at - interval '2 hours'")
	f.exec("update waggle.tier_partition set waiting_since = waiting_since - interval '2 hours'")
}

// fill adds partitions with old segments to the only queue. Their bodies cannot be decoded.
func (f *fixture) fill(partitions, segments, size int) {
	f.exec(`with p as (
			insert into waggle.partition (queue_id, name)
			select id, gen_random_uuid() from waggle.queue, generate_series(1, $1::int) returning id)
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select p.id, n, now() - interval '2 hours', 1, 1, '', repeat(md5(p.id || '/' || n), $3::int / 32)::bytea
		from p, generate_series(0, $2::int - 1) n`, partitions, segments, size)
}

func (f *fixture) purge() {
	f.t.Helper()
	_, err := f.plane.Env.Broker.PurgeQueue(f.ctx, broker.DefaultTenant, "q")
	require.NoError(f.t, err)
}

// elapse ages objects and beacons, in the database and in the bucket.
func (f *fixture) elapse(d time.Duration) {
	f.exec(`update waggle.object set created_at = created_at - $1::interval, marked_at = marked_at - $1::interval,
		delete_after = delete_after - $1::interval`, d)
	f.exec(`update waggle.object_beacon
		set created_at = created_at - $1::interval, inherited_at = inherited_at - $1::interval`, d)
	for _, name := range f.bucket.Names() {
		f.bucket.ages[name] += d
	}
}

func (f *fixture) mover() *tiering.Mover { return f.service.Mover(f.fenced, func() {}) }

func (f *fixture) tryMove() error {
	_, err := f.mover().Settle(f.ctx)
	return err
}

func (f *fixture) move() int64 {
	f.t.Helper()
	return f.settle(f.mover())
}

func (f *fixture) settle(m *tiering.Mover) int64 {
	f.t.Helper()
	moved, err := m.Settle(f.ctx)
	require.NoError(f.t, err)
	return moved
}

func (f *fixture) trySweep() error {
	_, _, err := f.service.Sweeper(f.fenced).Run(f.ctx)
	return err
}

func (f *fixture) sweep() {
	f.t.Helper()
	require.NoError(f.t, f.trySweep())
}

// sweepAround marks what is unused, lets time pass, and deletes what is due.
func (f *fixture) sweepAround(d time.Duration) {
	f.t.Helper()
	f.sweep()
	f.elapse(d)
	f.sweep()
}

func (f *fixture) setDelay(d time.Duration) {
	require.NoError(f.t, tiering.SetDeleteDelay(f.ctx, f.db, d))
}

func (f *fixture) status() *tiering.Report {
	f.t.Helper()
	report, err := tiering.Status(f.ctx, f.db)
	require.NoError(f.t, err)
	require.NoError(f.t, tiering.Measure(f.ctx, f.db, report))
	return report
}

func (f *fixture) metric(name string) float64 {
	families, err := f.registry.Gather()
	require.NoError(f.t, err)
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetCounter().GetValue() + family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	f.t.Fatalf("no metric %s", name)
	return 0
}

type row struct {
	Format int16
	Body   []byte
}

func (f *fixture) rows() []row {
	const query = "select format, body from waggle.segment order by partition_id, base_offset"
	rows, err := pg.Collect(f.ctx, f.conn, pgx.RowToStructByPos[row], query)
	require.NoError(f.t, err)
	return rows
}

// resolved returns the rows as they were before they moved.
func (f *fixture) resolved() []row {
	f.t.Helper()
	reader := tiered.NewReader(f.t, f.bucket)
	rows := f.rows()
	for i, r := range rows {
		if to, err := objectref.Parse(r.Body); err == nil {
			require.Equal(f.t, objectref.Format, r.Format)
			require.NoError(f.t, reader.ResolveOne(f.ctx, &rows[i].Body, objectread.Random))
			rows[i].Format = to.Format
		}
	}
	return rows
}
