package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector/archive/store"
)

// A scan can wait for a slot or a back-off while the database fails over.
func TestAScanOfALostHistoryClaimsNothing(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put)
	b.push("p", 5)
	b.pass(a)
	b.push("p", 5)
	g, p := b.due(a)
	b.exec(`create table public.archive as table waggle.archive; create table public.cursor as table waggle.cursor`)

	const loseProgress = "delete from waggle.archive; update waggle.cursor set committed = -1"
	for lost, change := range map[string]func(*store.Group, *store.Partition){
		"the progress": func(*store.Group, *store.Partition) { b.exec(loseProgress) },
		"a plan": func(_ *store.Group, p *store.Partition) {
			b.exec(loseProgress)
			p.Archived, p.Start, p.Plan = 0, 0, store.Plan{Name: "lost", End: 10}
		},
		"a seek":        func(_ *store.Group, p *store.Partition) { p.Start++ },
		"a push":        func(_ *store.Group, p *store.Partition) { p.End++ },
		"the partition": func(_ *store.Group, p *store.Partition) { p.CreatedAt = p.CreatedAt.AddDate(0, 0, -1) },
		"the group":     func(g *store.Group, _ *store.Partition) { g.Name = "another" },
	} {
		scannedGroup, scanned := g, p
		change(&scannedGroup, &scanned)
		_, err := store.Claim(t.Context(), b.env, scannedGroup, scanned, leaseLength)
		require.ErrorIs(t, err, store.ErrLost, "the failover has lost %s", lost)

		b.exec(`delete from waggle.archive; insert into waggle.archive table public.archive;
			update waggle.cursor set committed = (select committed from public.cursor)`)
	}

	_, err := a.attempt(t.Context(), g, p, 1<<20)
	require.NoError(t, err)
	b.requireAll()
}
