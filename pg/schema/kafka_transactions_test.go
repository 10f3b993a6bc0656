package schema_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestRecordsDownRefusesAQueueWithStagedRecords(t *testing.T) {
	t.Parallel()
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Finalized()), options: schema.Options{Build: "test"}}
	m.m = m.open()
	conn := open(t, m.db.URL)
	owner, other := uuid.New(), uuid.New()
	_, err := conn.Exec(t.Context(), `insert into waggle.queue (tenant, name, write_format, read_floor)
		values ($1, 'staged', 4, 4), ($1, 'added', 4, 4), ($2, 'staged', 4, 4)`, owner, other)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), `
		insert into waggle.kafka_transaction_partition (transaction_id, topic, number, tenant, added, stage)
		values ($1, 'staged', 0, $1, true, -1), ($1, 'added', 0, $1, true, 0)`, owner)
	require.NoError(t, err)

	for _, queues := range []schema.Queues{{}, {Tenant: &owner, Names: []string{"staged"}}} {
		_, err := m.m.RecordsDown(t.Context(), queues, 3)
		require.ErrorAs(t, err, new(*schema.RefusedError))
		require.ErrorContains(t, err, `queue "staged"`)
	}

	movesOne := func(queues schema.Queues) {
		moved, err := m.m.RecordsDown(t.Context(), queues, 3)
		require.NoError(t, err)
		require.Len(t, moved, 1)
	}
	movesOne(schema.Queues{Tenant: &other})
	movesOne(schema.Queues{Tenant: &owner, Names: []string{"added"}})
	execute(t, conn, "update waggle.kafka_transaction_partition set stage = 0")
	movesOne(schema.Queues{})
}
