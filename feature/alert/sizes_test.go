package alert

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
)

func TestSizesAreAlerts(t *testing.T) {
	f := newFixture(t)
	f.push(broker.DefaultTenant, "q")
	f.sql(`insert into waggle.queue_stat (queue_id, messages, bytes)
		select id, 1, 75e7 from waggle.queue where name = 'q'`)
	require.Equal(t, []string{"firing queue-growth:q"}, f.run())

	f.sql(`update waggle.queue set options = '{"maxBytes":1000000000}' where name = 'q'`)
	require.ElementsMatch(t, []string{"resolved queue-growth:q", "firing queue-size:q"}, f.run())

	// A full alert queue delays the next message.
	const change = `update waggle.queue set options = options || $1::text::jsonb, version = version + 1
		where name <> 'q'`
	f.sql(change, `{"maxBytes":1,"fullAt":1}`)
	f.sql(`update waggle.queue_stat set bytes = 73e7`)
	require.ErrorContains(t, f.try(), "queue_full")
	f.sql(change, `{"maxBytes":0}`)
	testkit.Eventually(t, "the alert is pushed", func() bool { return f.try() == nil })
	require.Contains(t, f.received(), "resolved queue-size:q")
}
