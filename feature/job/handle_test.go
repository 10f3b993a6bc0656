package job

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/timer"
	"waggle/internal/domain/taskinfo"
)

func (f *fixture) taskItem(job string) broker.PushItem {
	item := f.item(job)
	item.Metadata = item.Metadata.WithHeader([]byte(taskinfo.TaskHeader), []byte("mail"))
	return item
}

// describedHandle returns what the handle in a job's status names.
func (f *fixture) describedHandle(job string) client.JobRef {
	f.t.Helper()
	status, err := f.Describe(f.t.Context(), f.name(job), Wait{})
	require.NoError(f.t, err)
	handle, err := new(client.Client).Job(status.Job)
	require.NoError(f.t, err)
	return handle.Ref()
}

func TestADescribedJobHasTheSameHandleWithoutItsMessage(t *testing.T) {
	f := newFixture(t, withHistory)
	id := f.env.Broker.Push(t.Context(), f.tenant, "", []broker.PushItem{f.taskItem("a")})[0].MessageID
	want := client.JobRef{Queue: "q", Group: "g", ID: id.String()}
	require.Equal(t, want, f.describedHandle("a"))

	f.reject(f.pop("a")["a"], broker.AckDLQ, "boom", 0)
	f.push("newest")
	f.exec("delete from waggle.segment where base_offset = 0")
	require.Equal(t, want, f.describedHandle("a"))
}

func TestTheHandleOfADelayedJobHasItsMessageID(t *testing.T) {
	f := newFixture(t, withHistory)
	f.timers.Push(t.Context(), f.tenant, "", []timer.Push{{Item: f.taskItem("a"), Delay: time.Hour}})

	var id uuid.UUID
	require.NoError(t, f.env.DB.Pool().QueryRow(t.Context(), "select message_id from waggle.timer").Scan(&id))
	want := client.JobRef{Queue: "q", Group: "g", Partition: "p", TransactionID: "a", MessageID: id.String()}
	require.Equal(t, want, f.describedHandle("a"))
}
