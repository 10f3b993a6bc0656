package node

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/peer"
	"waggle/pg"
)

// fixedRegistry has rows that were all written on this server.
type fixedRegistry []pg.ListedBroker

func (r fixedRegistry) ListedBrokers(context.Context) ([]pg.ListedBroker, error) { return r, nil }

func (fixedRegistry) PrimarySince(context.Context, uuid.UUID) (time.Time, error) {
	return time.Unix(1, 0), nil
}

// directoryOf returns a directory that trusts one peer.
func directoryOf(t *testing.T, url string) *peer.Directory {
	row := pg.ListedBroker{Registration: pg.Registration{StartID: uuid.New(), HTTP: url}, SeenAt: time.Now()}
	directory := peer.NewDirectory(fixedRegistry{row}, uuid.New(), uuid.New())
	_, err := directory.Read(t.Context())
	require.NoError(t, err)
	return directory
}

func TestSilentBrokersArePendingOnlyWithoutATrustedPeer(t *testing.T) {
	n := &Node{peers: directoryOf(t, "http://peer")}
	rows, err := n.peers.Read(t.Context())
	require.NoError(t, err)
	trusted := pg.Broker{Registration: rows[0].Registration}
	silent, inherited := pg.Broker{SeenAgo: time.Hour}, pg.Broker{SeenAgo: time.Second}

	require.Equal(t, []pg.Broker{silent, inherited}, n.pendingAmong([]pg.Broker{silent, inherited}))
	require.Equal(t, []pg.Broker{inherited}, n.pendingAmong([]pg.Broker{trusted, silent, inherited}))
}
