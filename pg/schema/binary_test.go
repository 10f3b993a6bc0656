package schema_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/pg/schema"
)

func TestDownRefusesWhileBinaryPayloadsAreStored(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	content, err := segment.EncodeLetter(segment.Metadata(nil).WithEncoding(payload.Base64), []byte{1}, nil)
	require.NoError(t, err)

	execute(t, conn, `insert into waggle.queue (tenant, name, write_format, read_floor)
		values (gen_random_uuid(), 'scans', 3, 4)`)
	execute(t, conn, `insert into waggle.timer (tenant, queue, timer_key, transaction_id, message_id, producer_sub,
			content, size, zstd, sealed, encrypted, deliver_at)
		values (gen_random_uuid(), 'q', 'later', 't', gen_random_uuid(), '', $1, 1, false, false, false, now())`,
		content)
	execute(t, conn, `insert into waggle.schedule (tenant, name, cron, timezone, catch_up, queue, producer_sub,
			content, size, sealed)
		values (gen_random_uuid(), 'daily', '@daily', 'UTC', 'last', 'q', '', $1, 1, false)`, content)
	require.NoError(t, m.SetRecordFormat(t.Context(), 4, false))

	for _, holder := range []struct{ named, removal string }{
		{`queue "scans"`, "update waggle.queue set read_floor = 3"},
		{`timer "later"`, `update waggle.timer set content = '\x000301013f'`},
		{`schedule "daily"`, "delete from waggle.schedule"},
		{"new queues", "update waggle.setting set value = '3' where name = 'record_format'"},
	} {
		_, err := m.Down(t.Context(), lastStepOf030)
		require.ErrorAs(t, err, new(*schema.RefusedError))
		require.ErrorContains(t, err, holder.named)
		execute(t, conn, holder.removal)
	}

	_, err = m.Down(t.Context(), lastStepOf030)
	require.NoError(t, err)
}
