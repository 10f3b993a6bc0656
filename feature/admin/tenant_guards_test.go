package admin

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/broker/wireid"
)

// tenantRows identifies the rows of one tenant's queue "q".
type tenantRows struct {
	partition, letter int64
	message           uuid.UUID
}

// seedTenantQueue creates the queue "q" with one message, one dead letter, one group and one row of metrics.
func seedTenantQueue(b *bundle, at time.Time) tenantRows {
	b.Helper()
	queue := b.queue("q")
	partition := b.partition(queue, "p")
	b.group(queue, "g", true)
	b.exec(`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		values (1, $1, $2, 'b', 1)`, at, queue)

	var builder segment.Builder
	var packer segment.Packer
	builder.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte("1")}), segment.Hash{})
	body := packer.Body(&builder, segment.Format)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values ($1, 0, $2, 1, $3, $4, $5)`, partition, at, segment.Format, builder.IDs(), body)

	message, err := wireid.Message(at, 0, partition)
	require.NoError(b, err)
	return tenantRows{partition: partition, letter: b.letter(queue, partition, "g", "t", "1", at), message: message}
}

func TestLookupsStayWithinTheTenant(t *testing.T) {
	b := setup(t)
	neighbor := *b
	neighbor.tenant = uuid.New()

	// The other tenant's rows have the higher IDs, so that a scan from the first ID would reach them.
	at := time.Now().Truncate(time.Minute)
	own := seedTenantQueue(b, at)
	foreign := seedTenantQueue(&neighbor, at)

	t.Run("message by ID", func(t *testing.T) {
		message, err := b.reader.MessageByID(t.Context(), b.tenant, foreign.message)
		require.NoError(t, err)
		require.Nil(t, message)

		message, err = b.reader.MessageByID(t.Context(), b.tenant, own.message)
		require.NoError(t, err)
		require.NotNil(t, message)
	})

	t.Run("groups", func(t *testing.T) {
		groups, err := b.reader.Groups(t.Context(), b.tenant)
		require.NoError(t, err)
		require.Len(t, groups, 1)
	})

	t.Run("totals", func(t *testing.T) {
		b.refresh()
		totals, err := b.reader.Totals(t.Context(), b.tenant)
		require.NoError(t, err)
		require.Equal(t, 1, totals.Queues)
	})

	t.Run("activity", func(t *testing.T) {
		window := NewWindow(at.Add(-time.Minute), at)
		for _, queues := range [][]string{nil, {"q"}} {
			points, err := b.reader.Activity(t.Context(), window, SeriesFilter{Tenant: &b.tenant}, queues)
			require.NoError(t, err)
			require.Len(t, points, 1)
			require.EqualValues(t, 1, points[0].Pushed)
		}
	})

	t.Run("versions", func(t *testing.T) {
		// The client supplies the cursor, which holds a partition ID or a dead letter ID.
		for cursor, want := range map[string][]VersionCount{
			"": {{Group: "g", Pending: 1, DeadLetters: 1}},
			fmt.Sprintf(cursorFormat, foreign.partition, 0):        {{Group: "g", DeadLetters: 1}},
			fmt.Sprintf(cursorFormat, scanLetters, foreign.letter): {},
		} {
			page, err := b.reader.versions(t.Context(), b.tenant, "q", cursor, time.Hour)
			require.NoError(t, err)
			require.Equal(t, want, page.Versions, "cursor %q", cursor)
		}

		page, err := b.reader.Versions(t.Context(), uuid.New(), "q", "")
		require.NoError(t, err)
		require.Nil(t, page)
	})

	t.Run("dead letter by ID", func(t *testing.T) {
		letter, err := b.reader.DeadLetter(t.Context(), b.tenant, foreign.letter)
		require.NoError(t, err)
		require.Nil(t, letter)

		letter, err = b.reader.DeleteDeadLetter(t.Context(), b.tenant, foreign.letter)
		require.NoError(t, err)
		require.Nil(t, letter)

		letter, err = b.reader.DeleteDeadLetter(t.Context(), neighbor.tenant, foreign.letter)
		require.NoError(t, err)
		require.NotNil(t, letter, "the owner still has the dead letter")
	})
}
