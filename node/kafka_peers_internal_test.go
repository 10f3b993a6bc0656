package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/mesh"
	pgcluster "waggle/pg/cluster"
)

func TestClientsAreSentOnlyToLiveKafkaListeners(t *testing.T) {
	t.Parallel()
	now := time.Now()
	live := pgcluster.Broker{Kafka: "peer:9092", SeenAgo: 3 * time.Second}
	member := func(state mesh.State, ago time.Duration) []mesh.Member {
		return []mesh.Member{{State: state, Since: now.Add(-ago)}}
	}

	for name, c := range map[string]struct {
		peer    pgcluster.Broker
		members []mesh.Member
		serves  bool
	}{
		"without a mesh":        {live, nil, true},
		"alive":                 {live, member(mesh.StateAlive, time.Second), true},
		"without a listener":    {pgcluster.Broker{}, nil, false},
		"draining":              {pgcluster.Broker{Kafka: "peer:9092", Draining: true}, nil, false},
		"silent":                {pgcluster.Broker{Kafka: "peer:9092", SeenAgo: 13 * time.Second}, nil, false},
		"draining in the mesh":  {live, []mesh.Member{{State: mesh.StateAlive, Draining: true}}, false},
		"left":                  {live, member(mesh.StateLeft, time.Minute), false},
		"killed":                {live, member(mesh.StateSuspect, time.Second), false},
		"cut off from the mesh": {live, member(mesh.StateDead, time.Minute), true},
	} {
		require.Equal(t, c.serves, servesKafka(c.peer, now, &mesh.View{Members: c.members}), name)
	}
}
