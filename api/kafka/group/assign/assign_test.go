package assign

import (
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func topicOf(id byte, partitions int32) Sized {
	return Sized{Topic: Topic{Name: strconv.Itoa(int(id)), ID: uuid.UUID{id}}, Partitions: partitions}
}

func TestUniformMovesPartitionsOnlyToANewMember(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		topics := []Sized{topicOf(1, 1+random.Int32N(40)), topicOf(2, 1+random.Int32N(40))}
		total := int(topics[0].Partitions + topics[1].Partitions)
		var members []Member
		for n := range 12 {
			members = append(members, Member{ID: strconv.Itoa(n), Topics: topics})
			targets, err := Assign(Uniform, members)
			require.NoError(t, err)

			var shares []Share
			for i, m := range members {
				target := targets[m.ID]
				require.InDelta(t, float64(total)/float64(len(members)), len(target), 0.999)
				if i < n {
					require.Empty(t, target.Without(m.Previous))
				}
				members[i].Previous = roundTrip(t, target)
				shares = append(shares, target.Shares()...)
			}
			require.Len(t, SetOf(shares...), total)
		}
	}
}

func TestRangeGivesAnInstanceTheSameNumbersInEachTopic(t *testing.T) {
	topics := []Sized{topicOf(1, 3), topicOf(2, 3)}
	members := []Member{{ID: "a", InstanceID: "2", Topics: topics}, {ID: "b", InstanceID: "1", Topics: topics}}
	targets, err := Assign(Range, members)
	require.NoError(t, err)
	require.Equal(t, []Share{{topics[0].Topic, []int32{2}}, {topics[1].Topic, []int32{2}}}, targets["a"].Shares())
}

func roundTrip(t *testing.T, s Set) (decoded Set) {
	text, err := json.Marshal(s)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &decoded))
	require.True(t, s.Equal(decoded))
	return decoded
}

func FuzzSet(f *testing.F) {
	f.Add(`[{"name":"a","id":"01000000-0000-0000-0000-000000000000","numbers":[2,0,2]}]`)
	f.Add(`[{"name":"a","numbers":[1]},{"name":"b","numbers":[1]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		var s Set
		if json.Unmarshal([]byte(text), &s) == nil {
			roundTrip(t, s)
		}
	})
}
