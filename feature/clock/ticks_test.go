package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
)

func TestATickThatFiredEarlyFiresAgainWithANewTransactionID(t *testing.T) {
	server := faketime.NewServer(t)
	s := newSite(t, server)
	planned := time.Now().Add(jump / 2).UTC()
	s.call("PUT", "schedules/daily", `{"cron":"%d %d * * *","queue":"ticks"}`, planned.Minute(), planned.Hour())
	tickAt := func(offset time.Duration) (tick *message) {
		server.SetClock(t, offset)
		testkit.Eventually(t, "the tick", func() bool {
			tick = s.pop("ticks", "&autoAck=true")
			return tick != nil
		})
		return tick
	}

	early := tickAt(jump)
	testkit.AwaitSQL(t, s.conn, "exists (select from waggle.setting where name = 'clock:step')")
	server.SetClock(t, 0)
	testkit.AwaitSQL(t, s.conn, "exists (select from waggle.schedule where next_at < now() + interval '8 hours')")

	require.NotEqual(t, early.TransactionID, tickAt(jump/2).TransactionID)
}
