package joblist

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture is one broker's view of the app "shop". The arguments of a job are its name.
type fixture struct {
	*Lister
	t      testing.TB
	plane  *featuretest.Plane
	timers *timer.Service
	tenant uuid.UUID
}

// spec describes a job. The defaults are the task "resize", the priority "normal" and the task's partition.
type spec struct {
	name, task, priority, partition, key, tags string
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return declared(t, nil)
}

func declared(t testing.TB, keys *seal.Keyring) *fixture {
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, keys)
	f.declare()
	return f
}

func openFixture(t testing.TB, url string, keys *seal.Keyring) *fixture {
	plane := featuretest.Open(t, url, keys)
	timers := timer.New(plane.Env, 100_000)
	lister := New(job.New(plane.Env, timers), nil)
	lister.limits.duration = time.Hour
	return &fixture{Lister: lister, t: t, plane: plane, timers: timers, tenant: broker.DefaultTenant}
}

func (f *fixture) declare() {
	for _, priority := range taskinfo.Priorities {
		f.must(f.plane.Env.Broker.ConfigureGroup(f.t.Context(), broker.ConfigureGroupRequest{
			Tenant: f.tenant, Queue: "shop." + priority, Group: taskinfo.Group,
			Delivery: new(broker.PerKey), HistorySeconds: new(3600),
		}))
	}
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) exec(statement string, arguments ...any) {
	f.t.Helper()
	f.must(f.plane.Env.DB.Pool().Exec(f.t.Context(), statement, arguments...))
}

func (s spec) item() broker.PushItem {
	task := cmp.Or(s.task, "resize")
	item := broker.PushItem{
		Queue: "shop." + cmp.Or(s.priority, "normal"), Partition: cmp.Or(s.partition, taskinfo.Partition(task)),
		TransactionID: uuid.NewString(), HasTransactionID: true, Payload: []byte(`"` + s.name + `"`),
		Metadata: segment.Metadata(nil).WithHeader([]byte(taskinfo.TaskHeader), []byte(task)),
	}
	if s.key != "" {
		item.Metadata, item.ByKey = item.Metadata.WithKey([]byte(s.key)), s.partition == ""
	}
	if s.tags != "" {
		item.Metadata = item.Metadata.WithHeader([]byte(taskinfo.TagsHeader), []byte(s.tags))
	}
	return item
}

// push sends the jobs together, and returns the message ID of the first.
func (f *fixture) push(jobs ...spec) uuid.UUID {
	f.t.Helper()
	items := make([]broker.PushItem, len(jobs))
	for i, job := range jobs {
		items[i] = job.item()
	}
	results := f.plane.Env.Broker.Push(f.t.Context(), f.tenant, "", items)
	require.Equal(f.t, broker.Queued, results[0].Status)
	return results[0].MessageID
}

// pushEach gives each job a segment of its own.
func (f *fixture) pushEach(jobs ...spec) {
	for _, job := range jobs {
		f.push(job)
	}
}

func (f *fixture) delay(job spec, delay time.Duration) uuid.UUID {
	f.t.Helper()
	results := f.timers.Push(f.t.Context(), f.tenant, "", []timer.Push{{Item: job.item(), Delay: delay}})
	require.Equal(f.t, timer.PushScheduled, results[0].Status)
	return results[0].MessageID
}

// fire moves a delayed job to the log, as its timer does.
func (f *fixture) fire(job spec, id uuid.UUID) {
	f.exec("delete from waggle.timer where message_id = $1", id)
	messages := []broker.Accepted{{PushItem: job.item(), Tenant: f.tenant, ID: id}}
	request := broker.AppendRequest{Messages: messages, RecordPlaces: true}
	require.NoError(f.t, f.plane.Env.Broker.Append(f.t.Context(), request))
}

// pop leases the named jobs, which must be all that the normal queue has.
func (f *fixture) pop(names ...string) []broker.AckItem {
	f.t.Helper()
	payloads := make([]string, len(names))
	for i, name := range names {
		payloads[i] = `"` + name + `"`
	}
	return f.plane.PopTasks(f.t, "shop.normal", payloads...)
}

func (f *fixture) fail(names ...string) {
	f.t.Helper()
	f.plane.AckTasks(f.t, broker.AckDLQ, "boom", f.pop(names...)...)
}

// replay replays the oldest dead letter.
func (f *fixture) replay(scope broker.ReplayScope) {
	f.t.Helper()
	var id int64
	row := f.plane.Env.DB.Pool().QueryRow(f.t.Context(), "select id from waggle.dead_letter order by pushed_at, id")
	require.NoError(f.t, row.Scan(&id))
	request := broker.ReplayRequest{Tenant: f.tenant, ID: strconv.FormatInt(id, 10), Scope: scope}
	f.must(f.plane.Env.Broker.Replay(f.t.Context(), request))
}

// loseLog removes all messages, as retention does.
func (f *fixture) loseLog() {
	f.exec(`with ends as (select partition_id, max(base_offset + count) as next from waggle.segment group by 1),
		emptied as (update waggle.segment set body = null)
		insert into waggle.log_start select * from ends
		on conflict (partition_id) do update set live_offset = excluded.live_offset`)
}

func (f *fixture) request(query Query) *Page {
	f.t.Helper()
	return f.requestAs(f.t.Context(), query)
}

func (f *fixture) requestAs(ctx context.Context, query Query) *Page {
	f.t.Helper()
	query.App, query.Limit = "shop", cmp.Or(query.Limit, DefaultLimit)
	page, err := f.List(ctx, f.tenant, query)
	require.NoError(f.t, err)
	require.LessOrEqual(f.t, len(page.Rows), query.Limit)
	return page
}

// all follows a list to its end.
func (f *fixture) all(query Query) (rows []*Row, requests int) {
	f.t.Helper()
	for {
		page := f.request(query)
		rows = append(rows, page.Rows...)
		requests++
		if !page.Truncated {
			return rows, requests
		}
		require.NotEqual(f.t, query.After, page.NextAfter, "each request makes progress")
		query.After = page.NextAfter
	}
}

// require compares a list's jobs, which are separated by spaces. It reads the list in one request, row by row, and with
// the tightest limits.
func (f *fixture) require(query Query, want string) []*Row {
	f.t.Helper()
	rows, _ := f.all(query)
	require.Equal(f.t, want, namesOf(rows))

	hurried := *f
	hurried.Lister = &Lister{jobs: f.jobs, objects: f.objects, limits: limits{jobs: 1, bytes: 1}}
	stepwise, _ := hurried.all(query)
	require.Equal(f.t, want, namesOf(stepwise), "with the tightest limits")

	query.Limit = 1
	single, _ := f.all(query)
	require.Equal(f.t, want, namesOf(single), "row by row")
	return rows
}

func namesOf(rows []*Row) string {
	names := make([]string, len(rows))
	for i, row := range rows {
		if json.Unmarshal(row.Arguments, &names[i]) != nil {
			names[i] = "?"
		}
	}
	return strings.Join(names, " ")
}
