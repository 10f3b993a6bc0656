package state

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAnOlderEpochCommitsOnlyToPartitionsHeldSinceThen(t *testing.T) {
	w, owner, visitor := newWorld(t), newReader("1", ""), newReader("2", "")
	w.settle(owner)
	first := owner.epoch
	w.settle(owner, visitor)
	kept, moved := Partition{"a", owner.owned[0].Number}, Partition{"a", visitor.owned[0].Number}

	require.NoError(t, w.CheckCommit(owner.Identity, first, kept))
	require.NoError(t, w.CheckTransactionalCommit(owner.Identity, first, kept))
	require.Equal(t, kerr.StaleMemberEpoch, w.CheckCommit(owner.Identity, first, kept, moved))
	require.Equal(t, kerr.IllegalGeneration, w.CheckTransactionalCommit(owner.Identity, first, moved))
	require.Equal(t, kerr.StaleMemberEpoch, w.CheckCommit(owner.Identity, owner.epoch+1, kept))
	require.Equal(t, kerr.StaleMemberEpoch, w.CheckEpoch(owner.MemberID, first), "a fetch")

	require.NoError(t, w.Leave(visitor.Identity, w.clock.Now))
	w.settle(owner)
	require.NoError(t, w.CheckCommit(owner.Identity, first, kept))
	require.Equal(t, kerr.StaleMemberEpoch, w.CheckCommit(owner.Identity, first, moved), "it has come back")
}
