package state

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
)

const revokeTimeout = 20 * time.Second

// world is a group of the consumer protocol and the topics a and b.
type world struct {
	*Group
	t      *testing.T
	clock  Clock
	topics []assign.Sized
}

// reader is a client. It reads what it owns, and takes on what it has been told only when the test says so.
type reader struct {
	Identity
	epoch       int32
	names       []string
	owned, told assign.Set
	isSure      bool
}

func newWorld(t *testing.T) *world {
	return &world{Group: &Group{Phase: Empty}, t: t, clock: Clock{Now: time.Unix(1e9, 0)}, topics: []assign.Sized{
		{Topic: assign.Topic{Name: "a", ID: uuid.UUID{1}}, Partitions: 4},
		{Topic: assign.Topic{Name: "b", ID: uuid.UUID{2}}, Partitions: 3},
	}}
}

func newReader(id, instance string) *reader {
	return &reader{Identity: Identity{MemberID: id, InstanceID: instance}, names: []string{"a"}}
}

// send applies a heartbeat to the group as it would be loaded from the database.
func (w *world) send(r *reader) (Reply, error) {
	b := &Beat{Identity: r.Identity, Epoch: r.epoch, Names: r.names, Rebalance: revokeTimeout}
	if r.isSure {
		b.Rebalance = -1
	}
	b.Owned = append(assign.Set{}, r.owned...)
	b.Resolved = &Subscription{Names: r.names}
	for _, topic := range w.topics {
		if slices.Contains(r.names, topic.Name) {
			b.Topics = append(b.Topics, topic)
		}
	}
	require.NoError(w.t, b.Check())

	for _, m := range w.Members {
		require.NoError(w.t, m.Decode())
	}
	w.Advance(w.clock)
	cached, isUnchanged := w.Unchanged(b)
	reply, err := w.Beat(b, w.clock.Now)
	require.NoError(w.t, w.Failure)
	if isUnchanged {
		require.Equal(w.t, reply, cached)
	}
	return reply, err
}

func (w *world) beat(r *reader) error {
	reply, err := w.send(r)
	if err != nil {
		*r = reader{Identity: r.Identity, names: r.names}
		return err
	}
	r.epoch = reply.Epoch
	r.isSure = true
	if reply.Assignment != nil {
		r.told = reply.Assignment
		r.owned = assign.SetOf(slices.Concat(r.owned.Shares(), r.told.Shares())...)
	}
	return nil
}

func (w *world) settle(readers ...*reader) {
	for range 6 {
		for _, r := range readers {
			_ = w.beat(r)
			r.owned = r.told
		}
	}
	require.Equal(w.t, Stable, w.Phase)
}

func (w *world) pass(d time.Duration) int {
	w.clock.Now = w.clock.Now.Add(d)
	return w.Advance(w.clock)
}

func (w *world) disturb(random *rand.Rand, r *reader) {
	switch n := random.IntN(40); {
	case n < 18:
		_ = w.beat(r)
	case n < 28:
		r.owned = r.told
	case n < 32: // the response is lost
		_, _ = w.send(r)
		r.isSure = false
	case n < 34:
		r.epoch = LeaveEpoch - random.Int32N(2)
		_, _ = w.send(r)
		*r = *newReader(strconv.Itoa(random.Int()), r.InstanceID)
	case n < 36:
		r.names = [][]string{{}, {"a"}, {"b"}, {"a", "b"}}[random.IntN(4)]
	case n < 37:
		w.topics[0].Partitions++
	case n < 38:
		w.topics[1].ID[1]++
	default:
		w.pass(9 * time.Second)
	}
}

func TestNoPartitionIsOwnedTwiceAndAllAreOwnedInTheEnd(t *testing.T) {
	for seed := range uint64(40) {
		w, random := newWorld(t), rand.New(rand.NewPCG(seed, 1))
		readers := []*reader{newReader("1", ""), newReader("2", ""), newReader("3", "x"), newReader("4", "y")}
		countOwned := func() int {
			owners := map[string]*reader{}
			for _, r := range readers {
				if w.Member(r.MemberID) == nil {
					continue
				}
				for _, p := range r.owned {
					name := p.Name + strconv.Itoa(int(p.Number))
					require.True(t, owners[name] == nil || owners[name] == r, "seed %d: %s", seed, name)
					owners[name] = r
				}
			}
			return len(owners)
		}

		for range 200 {
			w.disturb(random, readers[random.IntN(len(readers))])
			countOwned()
		}
		readers[0].names = []string{"a", "b"}
		w.settle(readers...)
		require.EqualValues(t, w.topics[0].Partitions+w.topics[1].Partitions, countOwned(), "seed %d", seed)
	}
}

// handOver returns a member that has been told to give half of its partitions to the other.
func handOver(t *testing.T) (w *world, first, second *reader) {
	w, first, second = newWorld(t), newReader("1", ""), newReader("2", "")
	w.settle(first)
	require.NoError(t, w.beat(second))
	require.NoError(t, w.beat(first))
	require.Len(t, first.told, 2)
	return w, first, second
}

func TestAMemberThatKeepsRevokedPartitionsIsRemoved(t *testing.T) {
	w, first, second := handOver(t)
	require.Zero(t, w.pass(-time.Hour), "the clock is set back")
	require.Equal(t, w.clock.Now.Add(revokeTimeout), w.NextCheck(w.clock))
	require.Zero(t, w.pass(revokeTimeout-time.Second))
	require.NoError(t, w.beat(first))

	w.clock.Recovered = w.clock.Now
	require.Zero(t, w.pass(time.Second), "an outage has just ended")
	require.Equal(t, 1, w.pass(15*time.Second))
	require.NoError(t, w.beat(second))
	require.Len(t, second.told, 4)
	require.ErrorIs(t, w.beat(first), kerr.UnknownMemberID)
}

func TestThePreviousEpochCountsOnlyAfterALostResponse(t *testing.T) {
	w, first, _ := handOver(t)
	zombie := *first
	first.owned = first.told
	_, err := w.send(first)
	require.NoError(t, err)

	require.ErrorIs(t, w.beat(&zombie), kerr.FencedMemberEpoch)
	require.NoError(t, w.beat(first))
	first.epoch++
	require.ErrorIs(t, w.beat(first), kerr.FencedMemberEpoch)
}

func TestAStaticMemberKeepsItsPartitionsForItsSuccessor(t *testing.T) {
	w, old, other, successor := newWorld(t), newReader("1", "x"), newReader("2", ""), newReader("3", "x")
	w.settle(old, other)
	require.ErrorIs(t, w.beat(successor), kerr.UnreleasedInstanceID)

	leaving := *old
	leaving.epoch = AwayEpoch
	require.NoError(t, w.beat(&leaving))
	require.NoError(t, w.beat(successor))
	require.Equal(t, old.told, successor.told)
	require.Equal(t, old.epoch, w.Generation)
	require.ErrorIs(t, w.beat(old), kerr.FencedInstanceID)
}

func TestAGroupOfTheConsumerProtocolIsBounded(t *testing.T) {
	for name, grow := range map[string]func(*world, *reader){
		"members":      func(w *world, _ *reader) { w.Members = slices.Repeat(w.Members, MaxMembers) },
		"group bytes":  func(w *world, r *reader) { w.Members[0].Size, r.names = MaxGroupBytes, []string{"b"} },
		"member bytes": func(_ *world, r *reader) { r.names = []string{string(make([]byte, MaxMemberBytes))} },
		"partitions":   func(w *world, _ *reader) { w.topics[0].Partitions = MaxPartitions + 1 },
	} {
		w, late := newWorld(t), newReader("2", "")
		w.settle(newReader("1", ""))
		grow(w, late)
		require.ErrorIs(t, w.beat(late), kerr.GroupMaxSizeReached, name)
		require.Nil(t, w.Member("2"))
	}
}

func TestAChangeOfTopicsBeginsOneGeneration(t *testing.T) {
	w, first, second := handOver(t)
	w.settle(first, second)
	before := w.Generation
	w.topics[0].ID[1]++
	w.settle(first, second)
	require.Equal(t, before+1, w.Generation)
}

func TestAnUnconfirmedAssignmentIsRepeated(t *testing.T) {
	w, r := newWorld(t), newReader("1", "")
	w.settle(r)
	w.topics[0].Partitions++
	_, err := w.send(r)
	require.NoError(t, err)
	r.epoch = w.Generation

	w.settle(r)
	require.Len(t, r.owned, 4)
	w.pass(4 * HeartbeatInterval)
	w.settle(r)
	require.Len(t, r.owned, 5)
}
