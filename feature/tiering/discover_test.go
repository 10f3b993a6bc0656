package tiering_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
)

func TestManyQueuesAreWalkedInFewRounds(t *testing.T) {
	longtest.Require(t)
	f := newFixture(t)
	f.exec(`insert into waggle.queue (tenant, name, options, write_format, read_floor)
		select tenant, n, options, write_format, read_floor from waggle.queue, generate_series(1, 399) n`)
	f.fill(1, 1, 32)

	m := f.mover()
	for range 8 {
		require.NoError(t, m.Discover(f.ctx))
	}
	require.Equal(t, 400, f.count("tier_partition"))
}
