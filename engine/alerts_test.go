package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAnEngineSendsAlerts(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	testkit.RunSQL(t, testkit.ConnectTo(t, database.URL), `insert into waggle.timer
		(tenant, queue, timer_key, transaction_id, message_id, producer_sub, content, size, zstd, sealed, encrypted,
		 deliver_at)
		values ('00000000-0000-0000-0000-000000000001', 'q', 'dead', 't', gen_random_uuid(), '', '1', 1, false, false,
		 false, now())`)

	config := engine.Config{DatabaseURL: database.URL, AlertQueue: "alerts", AlertAfter: time.Millisecond}
	e, err := engine.Open(t.Context(), config)
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close(context.Background())) }()

	require.Equal(t, "dead-timers:q", testkit.ReceiveMessages(t, e.Client(), "alerts", 1)[0].Key)
}

func TestInvalidAlertSettingsAreRefused(t *testing.T) {
	t.Parallel()
	config := engine.Config{DatabaseURL: pgtest.New(t).URL, AlertQueue: strings.Repeat("q", 2000), AlertAfter: -1}

	_, err := engine.Open(t.Context(), config)
	require.ErrorContains(t, err, "--alert-queue")
	require.ErrorContains(t, err, "--alert-after")
}
