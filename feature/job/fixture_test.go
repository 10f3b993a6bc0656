package job

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture is one broker's view of the group "g" of the queue "q". Jobs are named by their transaction IDs, and the
// text before a dot in one is its key.
type fixture struct {
	*Service
	t         *testing.T
	plane     *featuretest.Plane
	tenant    uuid.UUID
	partition string
}

// leased holds the ack that completes each job of a pop.
type leased map[string]broker.AckItem

var withHistory = broker.ConfigureGroupRequest{HistorySeconds: new(3600)}

func newFixture(t *testing.T, settings broker.ConfigureGroupRequest) *fixture {
	t.Parallel()
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, nil)
	require.NoError(t, f.configure(settings))
	return f
}

func openFixture(t *testing.T, url string, keys *seal.Keyring) *fixture {
	plane := featuretest.Open(t, url, keys)
	service := New(plane.Env, timer.New(plane.Env, 100))
	return &fixture{Service: service, t: t, plane: plane, tenant: broker.DefaultTenant, partition: "p"}
}

func (f *fixture) peer() *fixture { return openFixture(f.t, f.plane.URL, nil) }

func (f *fixture) in(partition string) *fixture {
	other := *f
	other.partition = partition
	return &other
}

func (f *fixture) configure(settings broker.ConfigureGroupRequest) error {
	settings.Tenant, settings.Queue, settings.Group = f.tenant, "q", "g"
	if settings.Delivery == nil {
		settings.Delivery = new(broker.PerKey)
	}
	_, err := f.env.Broker.ConfigureGroup(f.t.Context(), settings)
	return err
}

func (f *fixture) options(options map[string]any) {
	request := broker.ConfigureRequest{Tenant: f.tenant, Queue: "q", Options: options}
	_, err := f.env.Broker.Configure(f.t.Context(), request)
	require.NoError(f.t, err)
}

func (f *fixture) item(job string) broker.PushItem {
	item := broker.PushItem{
		Queue: "q", Partition: f.partition, Payload: []byte("1"), TransactionID: job, HasTransactionID: true,
	}
	if key, _, hasKey := strings.Cut(job, "."); hasKey {
		item.Metadata = segment.Metadata(nil).WithKey([]byte(key))
	}
	return item
}

// push returns the message ID of the first job.
func (f *fixture) push(jobs ...string) uuid.UUID {
	var items []broker.PushItem
	for _, job := range jobs {
		items = append(items, f.item(job))
	}
	result := f.env.Broker.Push(f.t.Context(), f.tenant, "", items)[0]
	require.Equal(f.t, broker.Queued, result.Status)
	return result.MessageID
}

func (f *fixture) delay(job string) {
	results := f.timers.Push(f.t.Context(), f.tenant, "", []timer.Push{{Item: f.item(job), Delay: time.Hour}})
	require.Equal(f.t, timer.PushScheduled, results[0].Status)
}

func (f *fixture) popFor(batch int, wait time.Duration) leased {
	answer, err := f.env.Broker.Pop(f.t.Context(), broker.PopRequest{
		Tenant: f.tenant, Queue: "q", Group: "g", Batch: batch, Delivery: broker.PerKey, Wait: wait > 0, Timeout: wait,
	})
	require.NoError(f.t, err)
	if answer == nil {
		return nil
	}
	defer answer.Release()

	jobs := leased{}
	for _, part := range answer.Parts {
		for i, m := range part.Messages {
			jobs[m.TransactionID] = broker.AckItem{
				TransactionID: m.TransactionID, PartitionID: part.PartitionID.String(), Offset: new(part.Offsets[i]),
				Lease: answer.Lease.String(),
			}
		}
	}
	return jobs
}

// pop requires exactly these jobs.
func (f *fixture) pop(want ...string) leased {
	f.t.Helper()
	jobs := f.popFor(100, 0)
	f.require(jobs, want...)
	return jobs
}

func (f *fixture) require(jobs leased, want ...string) {
	f.t.Helper()
	require.ElementsMatch(f.t, want, slices.Collect(maps.Keys(jobs)))
}

func (f *fixture) ack(acks ...broker.AckItem) broker.AckResult {
	return f.env.Broker.Ack(f.t.Context(), f.tenant, "g", acks)[0]
}

func with(ack broker.AckItem, result string) broker.AckItem {
	ack.Result = result
	return ack
}

func (f *fixture) reject(ack broker.AckItem, status broker.AckStatus, text string, delay time.Duration) {
	f.t.Helper()
	ack.Status, ack.Error, ack.Delay = status, text, &delay
	require.Empty(f.t, f.ack(ack).Error)
}

func (f *fixture) report(ack broker.AckItem, value string) jobinfo.Renewal {
	progress := []jobinfo.Progress{{Ref: jobinfo.Ref{PartitionID: ack.PartitionID, Offset: *ack.Offset}, Value: value}}
	_, renewal, err := f.env.Broker.ExtendJobs(f.t.Context(), f.tenant, ack.Lease, 1, progress)
	require.NoError(f.t, err)
	return renewal
}

func (f *fixture) name(job string) Name {
	return Name{Tenant: f.tenant, Queue: "q", Group: "g", Partition: f.partition, TransactionID: &job}
}

func (f *fixture) cancel(job string, want jobinfo.State) {
	f.t.Helper()
	state, err := f.Cancel(f.t.Context(), f.name(job))
	require.NoError(f.t, err)
	require.Equal(f.t, want, state)
}

func (f *fixture) status(job string, want jobinfo.State) *Status {
	f.t.Helper()
	status, err := f.Status(f.t.Context(), f.name(job), Wait{})
	require.NoError(f.t, err)
	require.Equal(f.t, want, status.State)
	return status
}

func (f *fixture) requireMissing(name Name) {
	f.t.Helper()
	_, err := f.Status(f.t.Context(), name, Wait{})
	require.ErrorIs(f.t, err, ErrNoMessage)
	_, err = f.Cancel(f.t.Context(), name)
	require.ErrorIs(f.t, err, ErrNoMessage)
}

func (f *fixture) exec(statement string) {
	f.t.Helper()
	_, err := f.env.DB.Pool().Exec(f.t.Context(), statement)
	require.NoError(f.t, err)
}

func (f *fixture) count(rows string) (n int) {
	f.t.Helper()
	require.NoError(f.t, f.env.DB.Pool().QueryRow(f.t.Context(), "select count(*) from waggle."+rows).Scan(&n))
	return n
}

// endWaits ends all leases and retry delays.
func (f *fixture) endWaits() {
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1),
		summarized as (update waggle.cursor set lease_expires_at = null)
		update waggle.open_message set due_at = now() where due_at is not null`)
}

func numbered(count int) []string {
	jobs := make([]string, count)
	for i := range jobs {
		jobs[i] = strconv.Itoa(i)
	}
	return jobs
}
