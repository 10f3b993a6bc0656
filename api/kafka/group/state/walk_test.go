package state

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// client remembers what it was last told, however long ago.
type client struct {
	Identity
	generation int32
	// waitsIn is the generation in which its join began to wait, or -1.
	waitsIn int32
	// owns is the generation whose one partition it believes it has, or -1.
	owns int32
}

// walk sends random requests of clients that may be arbitrarily slow.
type walk struct {
	*scene
	random  *rand.Rand
	clients []*client
	ids     int
}

func TestRandomWalkKeepsTheInvariants(t *testing.T) {
	t.Parallel()
	phases := map[Phase]int{}
	for seed := range uint64(100) {
		w := &walk{scene: newScene(t), random: rand.New(rand.NewPCG(seed, 0))}
		for _, instance := range []string{"", "", "x", "x", "y"} {
			w.clients = append(w.clients, &client{Identity: Identity{InstanceID: instance}, waitsIn: -1, owns: -1})
		}

		for range 300 {
			before := w.Generation
			w.step(w.clients[w.random.IntN(len(w.clients))])
			require.GreaterOrEqual(t, w.Generation, before, "seed %d", seed)
			require.Empty(t, w.violation(), "seed %d", seed)
			phases[w.Phase]++
		}

		w.pass(session)
		require.Empty(t, w.Members, "seed %d", seed)
	}

	for _, phase := range []Phase{Empty, Preparing, Completing, Stable} {
		require.Greater(t, phases[phase], 500, phase)
	}
}

func (w *walk) step(c *client) {
	if c.waitsIn >= 0 {
		joined, err := w.AwaitJoin(c.Identity, c.waitsIn)
		c.told(joined, err)
	}

	switch action := w.random.IntN(20); {
	case action < 7:
		w.joinAs(c)
	case action < 15:
		w.syncAs(c)
	case action < 16:
		_ = w.Leave(c.Identity, w.now)
	case action < 17:
		c.MemberID, c.owns, c.waitsIn = "", -1, -1 // a restart
	default:
		w.pass(time.Duration(w.random.Int64N(int64(rebalance))))
	}
}

func (w *walk) joinAs(c *client) {
	w.ids++
	offers := [][]string{{"a", "b"}, {"a", "b"}, {"a", "b"}, {"b", "a"}, {"a"}, {"b"}}
	join := request(c.Identity, strconv.Itoa(w.ids), offers[w.random.IntN(len(offers))]...)
	join.RequireID = w.random.IntN(2) == 0

	c.owns = -1
	c.told(w.Join(join, w.now))
}

func (c *client) told(joined Joined, _ error) {
	c.MemberID, c.generation, c.waitsIn = joined.MemberID, joined.Generation, -1
	if joined.Waits {
		c.waitsIn = joined.Generation
	}
}

// syncAs gives the partition to a random member, if the client leads.
func (w *walk) syncAs(c *client) {
	sync := &Sync{Identity: c.Identity, Generation: c.generation}
	if members := w.active(); len(members) > 0 {
		sync.Assignments = map[string][]byte{members[w.random.IntN(len(members))].ID: {1}}
	}

	if w.Sync(sync, w.now) == nil && w.Assigned && len(w.Member(c.MemberID).Assignment) > 0 {
		c.owns = c.generation
	}
}

// violation names an invariant that does not hold.
func (w *walk) violation() string {
	committers := 0
	for _, c := range w.clients {
		if c.owns >= 0 && w.CheckCommit(c.Identity, c.owns) == nil {
			committers++
		}
	}

	instances := map[string]int{}
	for _, m := range w.Members {
		instances[m.InstanceID]++
	}

	// Nothing may happen before the next check, or no request would notice.
	early := w.Clone()
	early.Advance(Clock{Now: w.NextCheck(Clock{Now: w.now}).Add(-1)})

	active := w.active()
	formed := w.Phase == Completing || w.Phase == Stable
	switch {
	case committers > 1:
		return "two owners can commit"
	case instances["x"] > 1 || instances["y"] > 1:
		return "an instance has two members"
	case (w.Phase == Empty) != (len(active) == 0):
		return "the phase does not match the members"
	case formed && (w.Member(w.Leader) == nil || len(supportedByAll([]string{w.Protocol}, active)) == 0):
		return "the generation lacks a leader or a common protocol"
	case formed && w.Assigned != (w.Phase == Stable):
		return "the assignments do not match the phase"
	case w.Phase != Preparing && slices.ContainsFunc(w.Members, hasJoined):
		return "a join waits outside a rebalance"
	case (w.Phase == Preparing || w.Phase == Completing) && w.Deadline.IsZero():
		return "a wait has no end"
	case early.Phase != w.Phase || len(early.Members) != len(w.Members) || !w.NextCheck(Clock{Now: w.now}).After(w.now):
		return "the next check is wrong"
	}
	return ""
}
