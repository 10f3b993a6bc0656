package node

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/peer"
	pgcluster "waggle/pg/cluster"
)

// fixedRegistry has rows that were all written on this server.
type fixedRegistry []pgcluster.ListedBroker

func (r fixedRegistry) ListedBrokers(context.Context) ([]pgcluster.ListedBroker, error) {
	return r, nil
}

func (fixedRegistry) PrimarySince(context.Context, uuid.UUID) (time.Time, error) {
	return time.Unix(1, 0), nil
}

// directoryOf returns a directory that trusts one peer.
func directoryOf(t *testing.T, url string) *peer.Directory {
	row := pgcluster.ListedBroker{
		Registration: pgcluster.Registration{StartID: uuid.New(), HTTP: url},
		SeenAt:       time.Now(),
	}
	directory := peer.NewDirectory(fixedRegistry{row}, uuid.New(), uuid.New())
	_, err := directory.Read(t.Context())
	require.NoError(t, err)
	return directory
}

func TestSilentBrokersArePendingOnlyWithoutATrustedPeer(t *testing.T) {
	n := &Node{peers: directoryOf(t, "http://peer")}
	rows, err := n.peers.Read(t.Context())
	require.NoError(t, err)
	trusted := pgcluster.Broker{Registration: rows[0].Registration}
	silent, inherited := pgcluster.Broker{SeenAgo: time.Hour}, pgcluster.Broker{SeenAgo: time.Second}

	require.Equal(t, []pgcluster.Broker{silent, inherited}, n.pendingAmong([]pgcluster.Broker{silent, inherited}))
	require.Equal(t, []pgcluster.Broker{inherited}, n.pendingAmong([]pgcluster.Broker{trusted, silent, inherited}))
}
