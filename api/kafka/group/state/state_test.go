package state

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	session   = time.Minute
	rebalance = 20 * time.Second
)

// scene is a group and a clock. Members are named by their IDs.
type scene struct {
	*Group
	t   *testing.T
	now time.Time
}

func newScene(t *testing.T) *scene {
	return &scene{Group: &Group{Phase: Empty}, t: t, now: time.Unix(1e9, 0)}
}

// stableScene has the leader a, and the static member b with the instance ID "host".
func stableScene(t *testing.T) *scene {
	s := newScene(t)
	s.join(fresh("a"))
	s.join(restart("b"))
	s.pass(InitialDelay)
	s.sync("b")
	s.sync("a")
	require.Equal(t, Stable, s.Phase)
	return s
}

func request(who Identity, newID string, protocols ...string) *Join {
	if protocols == nil {
		protocols = []string{"range"}
	}
	return &Join{
		Identity: who, NewID: newID, Session: session, Rebalance: rebalance,
		ProtocolType: "consumer", Protocols: protocols, Metadata: make([][]byte, len(protocols)),
	}
}

func fresh(id string, protocols ...string) *Join { return request(Identity{}, id, protocols...) }

func again(id string, protocols ...string) *Join {
	return request(Identity{MemberID: id}, "", protocols...)
}

func restart(id string, protocols ...string) *Join {
	return request(Identity{InstanceID: "host"}, id, protocols...)
}

func (s *scene) join(j *Join) Joined {
	s.t.Helper()
	joined, err := s.Join(j, s.now)
	require.NoError(s.t, err)
	return joined
}

func (s *scene) sync(id string) {
	s.t.Helper()
	require.NoError(s.t, s.Sync(&Sync{Identity: Identity{MemberID: id}, Generation: s.Generation}, s.now))
}

func (s *scene) pass(d time.Duration) (expired int) {
	s.now = s.now.Add(d)
	return s.Advance(Clock{Now: s.now})
}

func (s *scene) ids() (ids []string) {
	for _, m := range s.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestTransitionsOfAStableGroup(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		act        func(*scene)
		phase      Phase
		generation int32
		leader     string
		members    []string
	}{
		{"a follower repeats its join", func(s *scene) { s.join(again("b")) }, Stable, 1, "a", []string{"a", "b"}},
		{"the leader joins", func(s *scene) { s.join(again("a")) }, Preparing, 1, "a", []string{"a", "b"}},
		{"a follower has new metadata", func(s *scene) {
			changed := again("b")
			changed.Metadata[0] = []byte("owns less")
			s.join(changed)
		}, Preparing, 1, "a", []string{"a", "b"}},
		{"all join", func(s *scene) {
			s.join(fresh("c"))
			s.join(again("b"))
			s.join(again("a"))
		}, Completing, 2, "a", []string{"a", "b", "c"}},
		{"the leader leaves", func(s *scene) {
			require.NoError(s.t, s.Leave(Identity{MemberID: "a"}, s.now))
			s.join(again("b"))
		}, Completing, 2, "b", []string{"b"}},
		{"the last awaited member is removed by its instance ID", func(s *scene) {
			s.join(again("a"))
			require.NoError(s.t, s.Leave(Identity{InstanceID: "host"}, s.now))
		}, Completing, 2, "a", []string{"a"}},
		{"one session ends", func(s *scene) {
			s.Member("a").SeenAt = s.now.Add(time.Second)
			require.Equal(s.t, 1, s.pass(session))
		}, Preparing, 1, "a", []string{"a"}},
		{"all sessions end", func(s *scene) { s.pass(session) }, Empty, 2, "", nil},
		{"sessions count from the end of an outage", func(s *scene) {
			s.Advance(Clock{Now: s.now.Add(time.Hour), Recovered: s.now.Add(time.Hour - time.Second)})
		}, Stable, 1, "a", []string{"a", "b"}},
		{"only a static member survives a missed join", func(s *scene) {
			s.join(fresh("c"))
			require.Equal(s.t, 1, s.pass(rebalance))
		}, Completing, 2, "c", []string{"b", "c"}},
		{"a rebalance outlasts static members that do not join", func(s *scene) {
			require.NoError(s.t, s.Leave(Identity{MemberID: "a"}, s.now))
			s.pass(rebalance)
		}, Preparing, 1, "a", []string{"b"}},
		{"the leader never syncs", func(s *scene) {
			s.join(again("a"))
			s.join(again("b"))
			s.sync("b")
			s.pass(rebalance)
		}, Preparing, 2, "a", []string{"b"}},
		{"a follower never syncs", func(s *scene) {
			s.join(again("a"))
			s.join(again("b"))
			s.sync("a")
			s.pass(rebalance)
		}, Preparing, 2, "a", []string{"a"}},
		{"a static member restarts", func(s *scene) { s.join(restart("b2")) }, Stable, 1, "a", []string{"a", "b2"}},
		{"a static member restarts while the leader assigns", func(s *scene) {
			s.join(again("a"))
			s.join(again("b"))
			s.join(restart("b2"))
		}, Preparing, 2, "a", []string{"a", "b2"}},
		{"a pending member causes no rebalance, but delays one", func(s *scene) {
			pending := fresh("c")
			pending.RequireID = true
			_, err := s.Join(pending, s.now)
			require.ErrorIs(s.t, err, kerr.MemberIDRequired)
			require.Equal(s.t, Stable, s.Phase)

			s.join(again("a"))
			s.join(again("b"))
		}, Preparing, 1, "a", []string{"a", "b", "c"}},
		{"the generation wraps around", func(s *scene) {
			s.Generation = math.MaxInt32
			s.join(again("a"))
			s.join(again("b"))
		}, Completing, 1, "a", []string{"a", "b"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := stableScene(t)
			c.act(s)
			require.Equal(t, c.phase, s.Phase)
			require.Equal(t, c.generation, s.Generation)
			require.Equal(t, c.leader, s.Leader)
			require.Equal(t, c.members, s.ids())
		})
	}
}

func TestEachNewMemberExtendsTheInitialDelay(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	require.True(t, s.join(fresh("a")).Waits)
	s.pass(InitialDelay - 1)
	s.join(fresh("b"))
	s.pass(InitialDelay - 1)
	require.Equal(t, Preparing, s.Phase)

	s.pass(1)
	require.Equal(t, Completing, s.Phase)
}

func TestMembersVoteForAProtocolThatAllSupport(t *testing.T) {
	t.Parallel()
	for want, offers := range map[string][][]string{
		"majority": {{"x", "majority"}, {"majority", "x"}, {"majority", "x"}},
		"oldest":   {{"oldest", "x"}, {"x", "oldest"}},
		"common":   {{"x", "common"}, {"x", "common"}, {"common"}},
	} {
		s := newScene(t)
		for i, protocols := range offers {
			s.join(fresh(strconv.Itoa(i), protocols...))
		}
		s.pass(InitialDelay)
		require.Equal(t, want, s.Protocol)
	}
}

func TestRestartedStaticLeaderDoesNotAssign(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.join(restart("a"))
	s.pass(InitialDelay)
	s.sync("a")

	old := s.join(restart("a2"))
	require.Equal(t, "a", old.Leader)
	require.False(t, old.SkipAssignment)

	recent := restart("a3")
	recent.CanSkipAssignment = true
	joined := s.join(recent)
	require.Equal(t, "a3", joined.Leader)
	require.True(t, joined.SkipAssignment)
	require.Equal(t, Stable, s.Phase)

	require.EqualValues(t, 2, s.join(restart("a4", "other")).Generation)
}

func TestWhoMayCommitAndHeartbeat(t *testing.T) {
	t.Parallel()
	a := Identity{MemberID: "a"}
	for _, c := range []struct {
		name              string
		phase             Phase
		who               Identity
		generation        int32
		commit, heartbeat error
	}{
		{"member", Stable, a, 1, nil, nil},
		{"member before a rebalance", Preparing, a, 1, nil, kerr.RebalanceInProgress},
		{"member without an assignment", Completing, a, 1, kerr.RebalanceInProgress, nil},
		{"old generation", Stable, a, 0, kerr.IllegalGeneration, kerr.IllegalGeneration},
		{"stranger", Stable, Identity{MemberID: "x"}, 1, kerr.UnknownMemberID, kerr.UnknownMemberID},
		{"replaced instance", Stable, Identity{"x", "host"}, 1, kerr.FencedInstanceID, kerr.FencedInstanceID},
		{"unknown instance", Stable, Identity{"a", "x"}, 1, kerr.UnknownMemberID, kerr.UnknownMemberID},
		{"no member", Stable, Identity{}, -1, kerr.UnknownMemberID, kerr.UnknownMemberID},
		{"no member in an empty group", Empty, Identity{}, -1, nil, kerr.UnknownMemberID},
	} {
		s := stableScene(t)
		s.Phase = c.phase
		require.Equal(t, c.commit, s.CheckCommit(c.who, c.generation), c.name)
		require.Equal(t, c.heartbeat, s.CheckHeartbeat(c.who, c.generation), c.name)
	}
}

func TestAnEvictedGroupRefusesCommitsWithAMemberID(t *testing.T) {
	t.Parallel()
	evicted := &Group{Phase: Empty, Generation: 2}
	for _, check := range []func(Identity, int32, ...Partition) error{
		evicted.CheckCommit, evicted.CheckTransactionalCommit,
	} {
		require.Equal(t, kerr.UnknownMemberID, check(Identity{MemberID: "a"}, -1))
		require.NoError(t, check(Identity{InstanceID: "host"}, -1))
	}
}

func TestWaitingSyncGetsAnAssignmentThatARebalanceHasOvertaken(t *testing.T) {
	t.Parallel()
	s := stableScene(t)
	s.join(again("a"))
	waits, err := s.AwaitSync(Identity{MemberID: "b"}, 1)
	require.NoError(t, err)
	require.False(t, waits)

	s.join(again("b"))
	s.join(fresh("c"))
	_, err = s.AwaitSync(Identity{MemberID: "b"}, 2)
	require.ErrorIs(t, err, kerr.RebalanceInProgress)
}

func TestGroupsAreBounded(t *testing.T) {
	t.Parallel()
	large := make([]byte, MaxMemberBytes)
	for limit, metadata := range map[int][]byte{MaxMembers: nil, MaxGroupBytes / MaxMemberBytes: large} {
		s := newScene(t)
		for i := range limit + 1 {
			join := fresh(strconv.Itoa(i))
			join.Metadata[0] = metadata
			_, err := s.Join(join, s.now)
			if i < limit {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, kerr.GroupMaxSizeReached)
			}
		}
		s.join(again("0"))
	}

	s := stableScene(t)
	sync := &Sync{Identity: Identity{MemberID: "a"}, Generation: 1, Assignments: map[string][]byte{}}
	for i := range MaxGroupBytes/MaxMemberBytes + 1 {
		sync.Assignments[strconv.Itoa(i)] = large
	}
	require.ErrorIs(t, s.Sync(sync, s.now), kerr.InvalidRequest)

	patient := again("a")
	patient.Rebalance = 100 * time.Hour
	s.join(patient)
	require.Equal(t, s.now.Add(MaxRebalance), s.Deadline)
}
