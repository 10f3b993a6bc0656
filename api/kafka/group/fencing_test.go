package group_test

import (
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// hold runs a statement in a transaction that stays open until release is called.
func (f *fixture) hold(sql string) (pid uint32, release func()) {
	db := f.connect()
	tx, err := db.Begin(f.t.Context())
	require.NoError(f.t, err)
	_, err = tx.Exec(f.t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
	require.NoError(f.t, err)
	return db.PgConn().PID(), func() { require.NoError(f.t, tx.Commit(f.t.Context())) }
}

const lockCursors = `select from waggle.cursor for update`

func TestOnlyTheCurrentGenerationCommits(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := f.stable(1)[0]
	requireCode(t, kerr.UnknownMemberID, f.member().commit(0, 9))

	newcomer := f.member()
	newcomer.getID()
	newcomer.generation = old.generation
	requireCode(t, kerr.UnknownMemberID, newcomer.commit(0, 9))

	newcomer.Send(newcomer.joinRequest())
	eventually(t, func() bool { return old.heartbeat() == kerr.RebalanceInProgress.Code })
	require.Zero(t, old.commit(0, 1), "a member commits before it gives up its partitions")

	stale := *old
	require.Zero(t, old.join().ErrorCode)
	requireCode(t, kerr.RebalanceInProgress, old.commit(0, 9))

	old.Send(old.syncRequest(newcomer))
	require.Zero(t, old.synced().ErrorCode)
	requireCode(t, kerr.IllegalGeneration, stale.commit(0, 9))
	requireCode(t, kerr.IllegalGeneration, stale.heartbeat())
	require.EqualValues(t, 1, f.offset(0).Offset)
}

func TestRebalanceAndSeekWaitForACommitInProgress(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	members := f.stable(2)

	holder, release := f.hold(lockCursors)
	members[0].Send(members[0].commitRequest(0, 5, ""))
	committing := pgtest.AwaitBlocked(t, f.URL, holder)
	leave := &kmsg.LeaveGroupRequest{Group: groupID, MemberID: members[1].id}
	members[1].Send(leave)
	leaving := pgtest.AwaitBlocked(t, f.URL, committing)

	// A later commit does not overtake the transition.
	late := *members[1]
	late.Conn = f.dial()
	late.Send(late.commitRequest(1, 9, ""))
	pgtest.AwaitBlocked(t, f.URL, leaving)
	release()
	require.Zero(t, members[0].committed())
	requireCode(t, kerr.UnknownMemberID, late.committed())
	require.EqualValues(t, -1, f.offset(1).Offset)

	holder, release = f.hold(lockCursors)
	members[0].Send(members[0].commitRequest(0, 6, ""))
	committing = pgtest.AwaitBlocked(t, f.URL, holder)
	var seeking sync.WaitGroup
	seeking.Go(func() { f.seek(broker.SeekRequest{ToEnd: true}) })
	pgtest.AwaitBlocked(t, f.URL, committing)
	release()
	seeking.Wait()
	require.Zero(t, members[0].committed())
	require.EqualValues(t, 0, f.offset(0).Offset, "the seek came last")
}

func TestCommitThatWaitsForAnEvictionIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.stable(1)[0]

	holder, release := f.hold(lockCursors)
	var seeking sync.WaitGroup
	seeking.Go(func() { f.seek(broker.SeekRequest{ToEnd: true}) })
	seek := pgtest.AwaitBlocked(t, f.URL, holder)
	m.Send(m.commitRequest(0, 5, ""))
	pgtest.AwaitBlocked(t, f.URL, seek)
	release()
	seeking.Wait()
	requireCode(t, kerr.UnknownMemberID, m.committed())
	require.EqualValues(t, 0, f.offset(0).Offset)

	// The row's lock is enough, as when the leader deletes a group.
	m = f.stable(1)[0]
	holder, release = f.hold(`delete from waggle.kafka_group; delete from waggle.kafka_member`)
	m.Send(m.commitRequest(0, 5, ""))
	pgtest.AwaitBlocked(t, f.URL, holder)
	release()
	requireCode(t, kerr.UnknownMemberID, m.committed())
}

func TestWhateverMovesCursorsEvictsMembers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 3)
	db := f.Brokers[0].Env.DB

	for _, c := range []struct {
		name string
		move func() error
	}{
		{"seek of one partition", func() error {
			f.seek(broker.SeekRequest{Partition: new("2"), ToEnd: true})
			return nil
		}},
		{"purge", func() error {
			_, err := f.broker.PurgeQueue(t.Context(), f.tenant, topic)
			return err
		}},
		{"deletion", func() error {
			_, err := f.broker.DeleteGroup(t.Context(), f.tenant, groupID, nil, true)
			return err
		}},
	} {
		m := f.stable(1)[0]
		require.NoError(t, c.move(), c.name)
		require.Equal(t, kerr.UnknownMemberID.Code, m.commit(0, 1), c.name)
		require.Equal(t, kerr.UnknownMemberID.Code, m.heartbeat(), c.name)
	}

	// A seek that fails evicts nobody.
	m := f.stable(1)[0]
	seek := pg.Seek{Queue: pg.QueueName{Tenant: f.tenant, Name: topic}, Group: groupID, Partition: new("none")}
	_, err := db.SeekGroup(t.Context(), seek, 1)
	require.ErrorIs(t, err, pg.ErrNoPartition)
	require.Zero(t, m.heartbeat())

	// Each page evicts, because members may have come back. That also ends a waiting join.
	waiting := f.member()
	waiting.getID()
	waiting.Send(waiting.joinRequest())
	eventually(t, func() bool { return m.heartbeat() == kerr.RebalanceInProgress.Code })
	before := f.number(`select generation from waggle.kafka_group`)
	seek.Partition = nil
	_, err = db.SeekGroup(t.Context(), seek, 3)
	require.NoError(t, err)
	require.Equal(t, before+2, f.number(`select generation from waggle.kafka_group`))
	requireCode(t, kerr.UnknownMemberID, waiting.joined().ErrorCode)
}

// proxied returns a fixture whose one broker reaches the database through the proxy.
func proxied(t *testing.T) (*fixture, *pgtest.Proxy) {
	database := pgtest.New(t, pgtest.Finalized())
	proxy := pgtest.NewProxy(t, database.URL)
	cluster := kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, proxy.URL(), nil)})
	cluster.URL = database.URL
	return fixtureOn(t, cluster), proxy
}

func TestCommitSurvivesALostConnection(t *testing.T) {
	t.Parallel()
	f, proxy := proxied(t)
	m := f.stable(1)[0]

	for i, moment := range []pgtest.Moment{pgtest.BeforeServer, pgtest.BeforeAnswer} {
		require.NoError(t, f.broker.FlushTouched(t.Context())) // or its commit could be the one that is cut
		fired := proxy.CutOnCommit(moment)
		require.Zero(t, m.commit(0, int64(i)))
		<-fired
		require.EqualValues(t, i, f.offset(0).Offset)
	}

	proxy.Cut()
	require.Zero(t, m.commit(0, 100))
	require.Zero(t, m.heartbeat())
}

func TestOutageCausesNoRebalanceAndHidesNoCommit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	members := f.stable(2)
	first := members[0]
	require.Zero(t, first.commit(0, 5))

	f.exec(`alter table waggle.kafka_member rename to away`)
	f.exec(`alter table waggle.cursor rename to gone`)
	requireCode(t, kerr.CoordinatorNotAvailable, first.heartbeat())
	requireCode(t, kerr.CoordinatorNotAvailable, first.commit(0, 6))
	for _, version := range []int16{1, 7} {
		fetched := kafkatest.Do[*kmsg.OffsetFetchResponse](first.Conn, fetchRequest(version, 0))
		requireCode(t, kerr.CoordinatorLoadInProgress, fetched.Topics[0].Partitions[0].ErrorCode)
	}
	all := kafkatest.Do[*kmsg.OffsetFetchResponse](first.Conn, &kmsg.OffsetFetchRequest{Version: 7, Group: groupID})
	requireCode(t, kerr.CoordinatorLoadInProgress, all.ErrorCode)

	// The outage has lasted longer than the sessions.
	f.exec(`alter table waggle.away rename to kafka_member`)
	f.exec(`alter table waggle.gone rename to cursor`)
	f.pass(time.Hour)
	for _, m := range members {
		require.Zero(t, m.heartbeat())
	}
	require.EqualValues(t, 5, f.offset(0).Offset)
}

func TestWritesStopAtTheGate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.stable(1)[0]
	f.exec(`update waggle.gate set system_floor = 1000`)
	requireCode(t, kerr.CoordinatorNotAvailable, m.heartbeat())
	requireCode(t, kerr.CoordinatorNotAvailable, m.commit(0, 5))
	require.EqualValues(t, -1, f.offset(0).Offset)
}
