package featuretest

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/schema"
)

// Lead begins a leadership term, which lasts until resign is called or the test ends. The leader's lock must be free.
func (p *Plane) Lead(t testing.TB) (fenced *pg.Fenced, resign func()) {
	t.Helper()
	term := pg.Reign{StartID: uuid.New()}
	session, err := pg.DialLeader(t.Context(), pg.LeaderConfig{
		URL: p.URL, Name: "leader", StartID: term.StartID, Lease: time.Hour,
		Knows: pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows},
	})
	require.NoError(t, err)
	resign = func() { session.Close() }
	t.Cleanup(resign)

	_, _, _, err = session.TryLock(t.Context(), false)
	require.NoError(t, err)
	term.Epoch, term.Timeline, _, err = session.Bump(t.Context())
	require.NoError(t, err)
	return p.Env.DB.Fenced(term), resign
}
