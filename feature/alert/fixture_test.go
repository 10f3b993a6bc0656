package alert

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/feature/taskstats"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/schema"
)

// fixture is a leader's job that a test runs step by step. Problems fire and resolve without a delay.
type fixture struct {
	*testing.T
	plane   *featuretest.Plane
	conn    *pgx.Conn
	job     *Job
	session *pg.LeaderSession
	mesh    map[uuid.UUID]bool
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{T: t, plane: featuretest.New(t), mesh: map[uuid.UUID]bool{}}
	f.conn = testkit.ConnectTo(t, f.plane.URL)
	f.lead(f.service(Settings{Queue: "alerts"}, &Local{}))
	return f
}

func (f *fixture) sql(statement string, args ...any) {
	f.Helper()
	testkit.RunSQL(f.T, f.conn, statement, args...)
}

// service returns the service of a new broker that is not in the registry.
func (f *fixture) service(settings Settings, local *Local) *Service {
	env := f.plane.Env
	env.Registerer = prometheus.NewRegistry()
	return New(env, Config{
		Settings: settings,
		StartID:  uuid.New(),
		Local:    func(context.Context) Local { return *local },
		Mesh:     func() map[uuid.UUID]bool { return f.mesh },

		TasksWithoutWorker: taskstats.New(env, nil).WithoutWorker,
	})
}

// start enters a broker in the registry, and stores its report.
func (f *fixture) start(name string, settings Settings, local *Local) *Service {
	s := f.service(settings, local)
	f.sql(`insert into waggle.broker (start_id, name, version, http, mesh, system_needs, system_knows, record_knows,
		frame_min, frame_max, seen_at) values ($1, $2, '', 'http://b', '', 0, 0, 0, 0, 0, now() + interval '1 hour')`,
		s.config.StartID, name)
	f.report(s)
	return s
}

func (f *fixture) report(s *Service) {
	require.NoError(f, (&reporter{service: s}).report(f.Context()))
}

// silence makes the broker's last heartbeat as old as given.
func (f *fixture) silence(s *Service, age time.Duration) {
	f.sql(`update waggle.broker set seen_at = now() - $2::interval where start_id = $1`, s.config.StartID, age)
}

// lead starts a new leadership term on the broker.
func (f *fixture) lead(s *Service) {
	if f.session == nil {
		session, err := pg.DialLeader(f.Context(), pg.LeaderConfig{
			URL: f.plane.URL, Name: "leader", StartID: leaderID, Lease: time.Hour,
			Knows: pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows},
		})
		require.NoError(f, err)
		f.Cleanup(func() { session.Close() })
		_, _, _, err = session.TryLock(f.Context(), false)
		require.NoError(f, err)
		f.session = session
	}

	epoch, timeline, _, err := f.session.Bump(f.Context())
	require.NoError(f, err)
	f.job = s.Job(s.env.DB.Fenced(pg.Reign{Timeline: timeline, Epoch: epoch, StartID: leaderID}))
	f.job.restFactor, f.job.connectedAt = 0, time.Time{}
}

var leaderID = uuid.New()

// run runs the job, and returns the new messages as "STATE ALERT:SUBJECT".
func (f *fixture) run() []string {
	f.Helper()
	require.NoError(f, f.try())
	return f.received()
}

func (f *fixture) try() error {
	_, _, err := f.job.Run(f.Context())
	return err
}

func (f *fixture) received() (messages []string) {
	for _, payload := range f.plane.Consume(f, broker.DefaultTenant, "alerts") {
		var m message
		require.NoError(f, json.Unmarshal([]byte(payload), &m))
		require.NotEmpty(f, m.Summary)
		require.NotEmpty(f, m.Remedy)
		messages = append(messages, m.State+" "+m.Alert+":"+m.Subject)
	}
	return messages
}

// push creates the queue if necessary.
func (f *fixture) push(tenant uuid.UUID, queue string) {
	item := broker.PushItem{Queue: queue, Partition: "p", Payload: []byte("1")}
	require.Equal(f, broker.Queued, f.plane.Env.Broker.Push(f.Context(), tenant, "", []broker.PushItem{item})[0].Status)
}

func (f *fixture) addDeadLetters(tenant uuid.UUID, queue, group string, count int) {
	f.push(tenant, queue)
	f.sql(`insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, error, retry_count, pushed_at)
		select q.id, 0, $3, n, gen_random_uuid(), n::text, '1', '', 0, now()
		from waggle.queue q, generate_series(1, $4::int) n where q.tenant = $1 and q.name = $2`,
		tenant, queue, group, count)
}

func (f *fixture) addDeadTimer(tenant uuid.UUID, queue string) {
	f.sql(`insert into waggle.timer (tenant, queue, timer_key, transaction_id, message_id, producer_sub, content, size,
			zstd, sealed, encrypted, deliver_at)
		values ($1, $2, gen_random_uuid()::text, 't', gen_random_uuid(), '', '1', 1, false, false, false, now())`,
		tenant, queue)
}

// addLag leaves a message that the group has not consumed for an hour.
func (f *fixture) addLag(tenant uuid.UUID, queue, group string) {
	f.push(tenant, queue)
	f.sql(`with q as (select id from waggle.queue where tenant = $1 and name = $2),
		aged as (update waggle.segment set created_at = now() - interval '1 hour'
			where partition_id in (select p.id from waggle.partition p join q on q.id = p.queue_id))
		insert into waggle.consumer_group (queue_id, name, registered_at) select id, $3, now() from q`,
		tenant, queue, group)
}

func newKeyring(t *testing.T) *seal.Keyring {
	keys, err := seal.ParseKeys("key " + strings.Repeat("11", seal.KeySize))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	return ring
}
