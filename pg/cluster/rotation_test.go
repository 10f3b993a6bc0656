package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/reigntest"
	"waggle/pg"
	"waggle/pg/cluster"
)

func broker(name, mesh string, source cluster.KeySource, ring int64) cluster.Broker {
	return cluster.Broker{Registration: cluster.Registration{
		Name: name, Mesh: mesh,
		Keys: cluster.HeldKeys{Source: source, Ring: ring},
	}}
}

func spell(keys [][]byte) string {
	var text []string
	for _, key := range keys {
		text = append(text, string(key))
	}
	return strings.Join(text, " ")
}

func TestRotationGoesOnOnlyWhenEveryLiveBrokerHasConfirmed(t *testing.T) {
	t.Parallel()
	holder := func(name string, ring int64) cluster.Broker {
		return broker(name, "10.0.0.1:6633", cluster.KeysFromDatabase, ring)
	}
	at := func(ring int64) []cluster.Broker { return []cluster.Broker{holder("a", ring), holder("b", ring)} }
	older := broker("c", "10.0.0.3:6633", "", 0)
	filed := broker("c", "10.0.0.3:6633", cluster.KeysFromFile, 0)
	open := broker("c", "10.0.0.3:6633", cluster.KeysOff, 0)
	meshless := broker("c", "", "", 0)
	for name, row := range map[string]struct {
		step    cluster.RotationStep
		keys    string
		brokers []cluster.Broker
		next    cluster.RotationStep
		becomes string
		moves   bool
		ring    int64 // the number afterwards, from 7
	}{
		"nothing is asked for": {
			cluster.NoRotation, "old", at(7), cluster.NoRotation, "old", false,
			7,
		},
		"install": {
			cluster.RotationRequested, "old", at(7), cluster.RotationInstall,
			"old new", true, 8,
		},
		"use": {
			cluster.RotationInstall, "old new", at(7), cluster.RotationUse,
			"new old", true, 8,
		},
		"remove": {
			cluster.RotationUse, "new old", at(7), cluster.RotationRemove,
			"new", true, 8,
		},
		"done": {
			cluster.RotationRemove, "new", at(7), cluster.NoRotation, "new",
			true, 7,
		},
		"older keys go as well": {
			cluster.RotationUse, "new old older", at(7), cluster.RotationRemove,
			"new", true, 8,
		},
		"the newest key is the one used": {
			cluster.RotationInstall, "old older new", at(7),
			cluster.RotationUse, "new old older", true, 8,
		},
		"one has not installed": {
			cluster.RotationInstall, "old new",
			[]cluster.Broker{holder("a", 7), holder("b", 6)},
			cluster.RotationInstall, "old new", false, 7,
		},
		"one does not use": {
			cluster.RotationUse, "new old",
			[]cluster.Broker{holder("a", 6), holder("b", 7)},
			cluster.RotationUse, "new old", false, 7,
		},
		"one has not removed": {
			cluster.RotationRemove, "new",
			[]cluster.Broker{holder("a", 7), holder("b", 6)},
			cluster.RotationRemove, "new", false, 7,
		},
		"one never said": {
			cluster.RotationInstall, "old new", append(at(7), holder("c", 0)),
			cluster.RotationInstall, "old new", false, 7,
		},
		"an older build is not even begun with": {
			cluster.RotationRequested, "old", append(at(7), older),
			cluster.RotationRequested, "old", false, 7,
		},
		"an older build in the middle": {
			cluster.RotationInstall, "old new", append(at(7), older),
			cluster.RotationInstall, "old new", false, 7,
		},
		"a file in the middle": {
			cluster.RotationUse, "new old", append(at(7), filed),
			cluster.RotationUse, "new old", false, 7,
		},
		"clear text in the middle": {
			cluster.RotationUse, "new old", append(at(7), open),
			cluster.RotationUse, "new old", false, 7,
		},
		"one without a mesh needs no key": {
			cluster.RotationUse, "new old", append(at(7), meshless),
			cluster.RotationRemove, "new", true, 8,
		},
		"nobody lives": {
			cluster.RotationInstall, "old new", nil, cluster.RotationUse,
			"new old", true, 8,
		},
		"replaced by somebody else after install": {
			cluster.RotationInstall, "other", at(7), cluster.NoRotation,
			"other", true, 7,
		},
		"replaced by somebody else after use": {
			cluster.RotationUse, "other", at(7), cluster.NoRotation, "other",
			true, 7,
		},
		"a step that this build does not know": {"polish", "new old", at(7), cluster.NoRotation, "new old", true, 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ring := cluster.MeshRing{Number: 7, Step: row.step}
			for key := range strings.FieldsSeq(row.keys) {
				ring.Keys = append(ring.Keys, []byte(key))
			}
			next, moves := ring.Next(row.brokers, []byte("new"))
			require.Equal(t, row.next, next.Step)
			require.Equal(t, row.becomes, spell(next.Keys))
			require.Equal(t, row.moves, moves)
			require.Equal(t, row.ring, next.Number)
			require.Equal(t, row.keys, spell(ring.Keys), "the ring before is left alone")
		})
	}
}

func TestWhoBlocksARotationIsSaidWithTheReason(t *testing.T) {
	t.Parallel()
	silent := broker("a", "m", cluster.KeysFromDatabase, 3)
	silent.SeenAgo = 20 * time.Second
	for says, holder := range map[string]cluster.Broker{
		"":                                 broker("a", "m", cluster.KeysFromDatabase, 4),
		"has not confirmed keyring 4 yet":  broker("a", "m", cluster.KeysFromDatabase, 3),
		"does not support key rotation":    broker("a", "m", "", 0),
		"last heartbeat was 20s ago":       silent,
		"--mesh-key-file":                  broker("a", "m", cluster.KeysFromFile, 0),
		"not encrypted (--mesh-encryption": broker("a", "m", cluster.KeysOff, 0),
	} {
		lacks := holder.LacksRing(4)
		require.Contains(t, lacks, says)
		require.Equal(t, says == "", lacks == "")
	}
	require.Equal(t, []string{"b: its keys come from a file (--mesh-key-file)"}, cluster.Unrotatable([]cluster.Broker{
		broker("a", "m", cluster.KeysFromDatabase, 1), broker("b", "m", cluster.KeysFromFile, 0), broker("c", "m", "",
			0),
		broker("d", "", cluster.KeysFromFile, 0),
	}))
}

// member is a broker that has read the ring and says so.
func member(b *reigntest.Reign, name string) cluster.Registration {
	b.Helper()
	ring, err := cluster.ReadMeshRing(b.Context(), b.DB)
	require.NoError(b, err)
	r := registration(name)
	r.Keys = cluster.HeldKeys{Source: cluster.KeysFromDatabase, Fingerprint: "f", Ring: ring.Number}
	return r
}

func advance(b *reigntest.Reign) (cluster.MeshRing, bool, []cluster.Broker) {
	b.Helper()
	ring, advanced, waiting, err := cluster.AdvanceRotation(b.Context(), b.Fenced)
	require.NoError(b, err)
	return ring, advanced, waiting
}

func TestRotationIsKeptInTheDatabaseOverReigns(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	before := ensure(t, b.DB)
	one, two := member(b, "one"), member(b, "two")
	require.NoError(t, cluster.Admit(b.Context(), b.DB, one))
	require.NoError(t, cluster.Admit(b.Context(), b.DB, two))
	_, advanced, _ := advance(b)
	require.False(t, advanced, "nobody asked for it")

	_, _, err := b.Fenced.Claim(b.Context(), cluster.RotationJob, 600e9)
	require.NoError(t, err)
	for i, started := range []bool{true, false} {
		got, err := cluster.RequestRotation(b.Context(), b.DB, "one")
		require.NoError(t, err)
		require.Equal(t, started, got, "request %d", i)
	}
	confirm := func(r cluster.Registration) {
		beat, err := cluster.Heartbeat(b.Context(), b.DB, r.StartID, r.Build, false, r.Keys)
		require.NoError(t, err)
		require.True(t, beat.Rotating)
		r.Keys.Ring = beat.MeshRing
		_, err = cluster.Heartbeat(b.Context(), b.DB, r.StartID, r.Build, false, r.Keys)
		require.NoError(t, err)
	}
	for _, step := range []cluster.RotationStep{cluster.RotationInstall, cluster.RotationUse, cluster.RotationRemove} {
		due, _, err := b.Fenced.Claim(b.Context(), cluster.RotationJob, 600e9)
		require.NoError(t, err)
		require.True(t, due, "the job is due at once, under each leader")
		ring, advanced, waiting := advance(b)
		require.True(t, advanced)
		require.Equal(t, step, ring.Step)
		require.Empty(t, waiting)

		b.Enthrone(uuid.New())
		confirm(one)
		again, advanced, waiting := advance(b)
		require.False(t, advanced)
		require.Equal(t, step, again.Step, "the next leader finds it where it was")
		require.Equal(t, ring.Keys, again.Keys)
		require.Equal(t, "one", again.RequestedBy)
		require.Len(t, waiting, 1)
		require.Equal(t, "two", waiting[0].Name)
		require.Contains(t, waiting[0].LacksRing(ring.Number), "has not confirmed")
		confirm(two)
	}
	ring, advanced, _ := advance(b)
	require.True(t, advanced)
	require.Equal(t, cluster.NoRotation, ring.Step)
	after, err := cluster.ReadMeshRing(b.Context(), b.DB)
	require.NoError(t, err)
	require.Len(t, after.Keys, 1)
	require.NotEqual(t, before.MeshKeys, after.Keys)
	require.Equal(t, before.MeshRing+3, after.Number)
	require.NotZero(t, after.RotatedAt)
}

func TestABrokerThatReadTheRingBeforeItMovedIsNotAdmittedWithIt(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	ensure(t, b.DB)
	late := member(b, "late")
	_, err := cluster.RequestRotation(b.Context(), b.DB, "nobody")
	require.NoError(t, err)
	advance(b)
	require.ErrorIs(t, cluster.Admit(b.Context(), b.DB, late), cluster.ErrRingMoved)
	require.NoError(t, cluster.Admit(b.Context(), b.DB, member(b, "late")))
}

func TestRotationIsRefusedWhileKeysComeFromElsewhere(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	ensure(t, b.DB)
	filed := registration("filed")
	filed.Keys = cluster.HeldKeys{Source: cluster.KeysFromFile, Fingerprint: "f"}
	require.NoError(t, cluster.Admit(b.Context(), b.DB, filed))
	_, err := cluster.RequestRotation(b.Context(), b.DB, "filed")
	var refused *cluster.UnrotatableError
	require.ErrorAs(t, err, &refused)
	require.ErrorContains(t, err, "filed: its keys come from a file (--mesh-key-file)")
	require.NoError(t, cluster.Leave(b.Context(), b.DB, filed.StartID))
	started, err := cluster.RequestRotation(b.Context(), b.DB, "filed")
	require.NoError(t, err)
	require.True(t, started, "who has left does not matter")
}

func TestACopyOfADatabaseBeginsWithoutARotation(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)
	before := ensure(t, b.DB)
	_, err := cluster.RequestRotation(b.Context(), b.DB, "somebody")
	require.NoError(t, err)
	b.Exec("update waggle.installation set system_identifier = '42'")
	after := ensure(t, b.DB)
	ring, err := cluster.ReadMeshRing(b.Context(), b.DB)
	require.NoError(t, err)
	require.Equal(t, cluster.NoRotation, ring.Step)
	require.Equal(t, after.MeshKeys, ring.Keys)
	require.Greater(t, ring.Number, before.MeshRing)
}

func ensure(t *testing.T, db *pg.DB) pg.Installation {
	t.Helper()
	installation, err := db.EnsureInstallation(t.Context())
	require.NoError(t, err)
	return installation
}
