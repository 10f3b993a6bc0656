package kafkanode

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/kafkanode/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func sameHash(string) int32 { return hashLimit - 1 }

func TestHashedNodesAreDistinct(t *testing.T) {
	t.Parallel()
	want := []Node{{Address: "a:1", ID: hashLimit - 1, Hash: hashLimit - 1}, {Address: "b:1"}}
	require.Equal(t, want, Hashed([]string{"b:1", "a:1", "b:1"}, sameHash))
}

func TestCollidingAddressesThatStartTogetherKeepDistinctIDs(t *testing.T) {
	t.Parallel()
	db := featuretest.Open(t, pgtest.New(t, pgtest.Finalized()).URL, nil).Env.DB
	addresses := []string{"a:1", "b:1", "c:1", "d:1", "e:1", "f:1"}

	alone := make([][]Node, len(addresses))
	failures := make([]error, len(addresses))
	var starts sync.WaitGroup
	for i := range addresses {
		starts.Go(func() { alone[i], failures[i] = Assign(t.Context(), db, Hashed(addresses[i:i+1], sameHash)) })
	}
	starts.Wait()

	together, err := Assign(t.Context(), db, Hashed(addresses, sameHash))
	require.NoError(t, err)
	var ids []int32
	for i, node := range together {
		require.NoError(t, failures[i])
		require.Equal(t, alone[i][0].ID, node.ID)
		ids = append(ids, node.ID)
	}
	require.ElementsMatch(t, []int32{1<<24 - 1, 0, 1, 2, 3, 4}, ids)
}

func TestOnlyTheOldestUnusedAddressesAreDeleted(t *testing.T) {
	t.Parallel()
	db := featuretest.Open(t, pgtest.New(t, pgtest.Finalized()).URL, nil).Env.DB
	var nodes []Node
	for i := range int32(maxRecorded) {
		nodes = append(nodes, Node{Address: fmt.Sprint("a:", i), Hash: i})
	}
	_, err := Assign(t.Context(), db, nodes)
	require.NoError(t, err)
	_, err = Assign(t.Context(), db, []Node{nodes[0], {Address: "new:1"}})
	require.NoError(t, err)

	entries, err := store.Read(t.Context(), db)
	require.NoError(t, err)
	require.Len(t, entries, maxRecorded)
	require.Equal(t, []store.Entry{{Address: "a:0"}, {Address: "a:2", ID: 2}}, entries[:2])
}

func TestAnAssignmentWaitsForOneInProgress(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	db := featuretest.Open(t, url, nil).Env.DB
	other := testkit.ConnectTo(t, url)
	testkit.RunSQL(t, other, `begin; insert into waggle.setting values ('kafka:nodes', '[{"address":"a:1","id":7}]')`)

	var nodes []Node
	var err error
	var assigning sync.WaitGroup
	assigning.Go(func() { nodes, err = Assign(t.Context(), db, []Node{{Address: "b:1", Hash: 7}}) })
	testkit.AwaitSQL(t, testkit.ConnectTo(t, url),
		"count(*) > 0 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'")
	testkit.RunSQL(t, other, "commit")
	assigning.Wait()

	require.NoError(t, err)
	require.EqualValues(t, 8, nodes[0].ID)
}
