package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/fault"
	"waggle/node"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestSpoolProblemsAreReported(t *testing.T) {
	t.Parallel()
	leftover := filepath.Join(t.TempDir(), uuid.NewString())
	require.NoError(t, os.Mkdir(leftover, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(leftover, "a.spool"), []byte(strings.Repeat("x", 100)), 0o600))
	config := Config{URLs: startBrokers(t, pgtest.New(t).URL, func(c *node.Config) { c.SpoolDir, c.SpoolBytes = filepath.Dir(leftover), 4096 })}
	saying(t, config, "spool-kept", "1 spool files")

	c, err := client.New(client.Config{URLs: config.URLs, Rounds: 1})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Admin().SetPushMaintenance(t.Context(), true))
	_, err = c.Push(t.Context(), []client.Item{{Queue: "q"}})
	require.NoError(t, err)
	saying(t, config, "spool-pending", "has 1 spooled")

	_, err = c.Push(t.Context(), []client.Item{{Queue: "q", Payload: []byte(strings.Repeat("1", 5000))}})
	require.Equal(t, fault.SpoolFull, client.CauseOf(err).Reason)
	saying(t, config, "spool-full", "of 4096 bytes")
}

func TestAnOrphanedSpoolIsReported(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t).URL
	config := Config{URLs: startBrokers(t, url, func(*node.Config) {})}
	db, err := pg.Open(t.Context(), pg.Config{URL: url, MaxConns: 8})
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.RegisterSpool(t.Context(), pg.SpoolDirectory{ID: uuid.New(), Broker: "gone", Path: "/spool"}, uuid.New()))
	saying(t, config, "spool-orphaned", "gone has stopped")
}
