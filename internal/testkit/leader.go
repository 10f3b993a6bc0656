package testkit

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Leadership is a broker's view of the leader. Its fields are nil while there is none.
type Leadership struct {
	Name  *string
	Epoch *int64
}

// Leader asks one broker who leads.
func (m *Member) Leader(t testing.TB) Leadership {
	t.Helper()
	got := Call(t, http.MethodGet, m.URL+"/api/v1/cluster/leader", "")
	require.Equal(t, http.StatusOK, got.Status)
	var answer Leadership
	require.NoError(t, json.Unmarshal([]byte(got.Body), &answer))
	return answer
}

// AwaitLeader returns the broker that leads, the epoch, and how long it took until a broker knew it.
func (c Cluster) AwaitLeader(t testing.TB, ask *Member, after int64) (leader *Member, epoch int64, took time.Duration) {
	t.Helper()
	took = Eventually(t, "somebody leads", func() bool {
		now := ask.Leader(t)
		if now.Name == nil || *now.Epoch <= after {
			return false
		}
		for _, m := range c {
			if m.Name == *now.Name {
				leader, epoch = m, *now.Epoch
			}
		}
		return true
	})
	require.NotNil(t, leader)
	return leader, epoch, took
}
