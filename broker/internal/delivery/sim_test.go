package delivery

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/segment"
	"waggle/internal/domain/jobinfo"
)

// sim runs the rules on several brokers' states, with maps in place of the database and a virtual clock.
type sim struct {
	t           *testing.T
	keyed       bool
	policy      Policy
	maxInFlight int
	rate        store.Locked
	jobs        store.JobSettings
	now         time.Time
	// payload replaces that of every message, unless it is nil.
	payload []byte
	// tasks are the rules of a routed group, and contents what its messages have besides a key.
	tasks    []store.TaskRule
	contents map[store.Place]simJob
	balances []store.Usage
	// app is nil unless the group shares its limits.
	app      *simApp
	priority string

	keys      map[int64][]string // by partition and offset; "" for no key
	start     map[int64]int64
	cursors   map[int64]store.Cursor
	rows      map[int64]store.Row
	changes   []store.Logged
	letters   []Letter
	history   []store.HistoryRow
	cancelled []store.Place
	brokers   []*simBroker
}

type simBroker struct {
	state   *state
	version int
	feed    *Feed
}

func newSim(t *testing.T, keyed bool, brokers int) *sim {
	s := &sim{
		t: t, keyed: keyed, now: time.Unix(1_800_000_000, 0), jobs: store.JobSettings{MaxOpen: MaxOpen},
		policy: Policy{
			LeaseTime: time.Minute, RetryLimit: 2, KeepsLetters: true,
			Backoff: func(failures int) time.Duration { return time.Duration(failures-1) * time.Second },
		},
		keys:    map[int64][]string{},
		start:   map[int64]int64{},
		cursors: map[int64]store.Cursor{},
		rows:    map[int64]store.Row{},
	}
	for range brokers {
		s.brokers = append(s.brokers, &simBroker{feed: NewFeed()})
	}
	return s
}

func (s *sim) push(partition int64, keys ...string) {
	s.keys[partition] = append(s.keys[partition], keys...)
	for _, b := range s.brokers {
		b.feed.Offer(partition)
	}
}

// round runs one transaction on a broker. If work returns false, it is rolled back.
func (s *sim) round(broker int, work func(*rules) bool) {
	b := s.brokers[broker]
	b.feed.collect()
	s.catchUp(b)
	s.catchUpBalances(b)

	s.rate.Now = s.now
	log := &simLog{sim: s, positions: map[int64]*position{}}
	r := &rules{
		state: b.state, log: log, policy: &s.policy, now: s.now, maxInFlight: s.maxInFlight, rate: newBucket(&s.rate),
		jobs: s.jobs, appLog: s.app,
	}
	r.pruneBalances()
	require.NoError(s.t, r.expire())
	commit := work(r)

	c := b.state.flush()
	if !commit {
		require.NoError(s.t, b.state.undo(c))
		r.undoUsage()
		for id := range log.positions {
			b.feed.add(id)
		}
		return
	}

	s.store(c)
	if !c.empty() {
		rows, _ := r.history.rows()
		s.history = append(s.history, rows...)
		s.cancelled = append(s.cancelled, log.cancelling...)
	}
	if usage, isUsed := r.usage(); isUsed && s.app != nil {
		s.app.store(usage)
	} else if isUsed {
		usage.Version = int64(len(s.changes))
		s.balances = append(s.balances, usage)
	}
	s.letters = append(s.letters, log.written...)
	if r.rate.taken {
		s.rate.RateTokens, s.rate.RateAt = r.rate.tokens, new(s.now)
	}
	b.version = len(s.changes)
}

func (s *sim) catchUp(b *simBroker) {
	if b.state == nil {
		b.state = newState(s.keyed)
		b.state.splitsKeys = s.policy.SplitsKeys
		if s.jobs.Routed {
			b.state.routeBy(s.tasks, s.app.cachedBy(s.priority))
		}
		b.version = 0
	}
	if b.version == len(s.changes) {
		return
	}

	var deleted []int64
	for _, c := range s.changes[b.version:] {
		deleted = append(deleted, c.Deleted...)
	}
	inserted := slices.DeleteFunc(
		slices.Collect(maps.Values(s.rows)),
		func(r store.Row) bool { return r.ID <= b.state.lastID },
	)
	slices.SortFunc(inserted, func(a, b store.Row) int { return int(a.ID - b.ID) })
	require.NoError(s.t, b.state.apply(deleted, inserted))

	b.version = len(s.changes)
	b.state.lastID = s.changes[b.version-1].LastID
}

func (s *sim) store(c *change) {
	if c.empty() {
		require.Empty(s.t, c.Inserted)
		require.Empty(s.t, c.Deleted)
		return
	}

	for _, id := range c.Deleted {
		if _, exists := s.rows[id]; !exists {
			require.FailNow(s.t, "deleted a row that does not exist")
		}
		delete(s.rows, id)
	}
	for _, row := range c.Inserted {
		if _, exists := s.rows[row.ID]; exists {
			require.FailNow(s.t, "reused a row ID")
		}
		s.rows[row.ID] = row
	}
	for _, cursor := range c.Cursors {
		cursor.LastRead = max(cursor.LastRead, s.lastRead(cursor.Partition))
		s.cursors[cursor.Partition] = cursor
	}
	s.changes = append(s.changes, c.Logged)
}

func (s *sim) lastRead(partition int64) int64 {
	if cursor, written := s.cursors[partition]; written {
		return cursor.LastRead
	}
	return -1
}

func (s *sim) newClaim(broker, batch int) *Claim {
	return &Claim{Feed: s.brokers[broker].feed, Lease: uuid.New(), Batch: batch, PerKey: 1, MaxBytes: 1 << 20}
}

// claim runs rounds until the claim has a final result.
func (s *sim) claim(batch int) (uuid.UUID, []Delivered) {
	return s.claimOn(0, s.newClaim(0, batch))
}

func (s *sim) claimOn(broker int, claim *Claim) (uuid.UUID, []Delivered) {
	result := Claimed{Incomplete: true}
	for result.Incomplete && len(result.Messages) == 0 {
		s.round(broker, func(r *rules) bool {
			var err error
			result, err = r.claim(claim)
			require.NoError(s.t, err)
			return true
		})
	}
	return claim.Lease, result.Messages
}

func (s *sim) ack(lease uuid.UUID, verdict Verdict, messages ...Delivered) {
	var acks []Ack
	for _, m := range messages {
		acks = append(acks, Ack{Partition: m.Partition, Offset: m.Offset, Lease: lease, Verdict: verdict})
	}
	s.round(0, func(r *rules) bool {
		results, err := r.ack(acks)
		require.NoError(s.t, err)
		require.False(s.t, slices.ContainsFunc(results, func(a Acked) bool { return a.Outcome != Applied }))
		return true
	})
}

// simLog is the messageLog of one transaction.
type simLog struct {
	*sim
	positions  map[int64]*position
	written    []Letter
	cancelling []store.Place
}

func (l *simLog) isCancelled(at store.Place) (bool, error) {
	return slices.Contains(l.cancelled, at) || slices.Contains(l.cancelling, at), nil
}

func (l *simLog) cancel(at store.Place) { l.cancelling = append(l.cancelling, at) }

func (l *simLog) unopenedReplay(store.Place) (standing jobinfo.Standing, _ error) {
	return standing, nil
}

func (l *simLog) deadLetter(letter Letter) error {
	l.written = append(l.written, letter)
	return nil
}

func (l *simLog) position(id int64) (*position, error) {
	if l.positions[id] == nil {
		l.positions[id] = &position{
			next:  max(l.lastRead(id)+1, l.start[id]),
			start: l.start[id],
			end:   int64(len(l.keys[id])),
		}
	}
	return l.positions[id], nil
}

func (l *simLog) unread(id int64) (*Record, error) { return l.record(id, l.positions[id].next), nil }

func (l *simLog) content(m *message) (*Record, error) {
	if m.offset < l.start[m.partition.id] {
		return nil, nil
	}
	return l.record(m.partition.id, m.offset), nil
}

func (l *simLog) record(partition, offset int64) *Record {
	content := Content{TransactionID: strconv.FormatInt(offset, 10), Payload: []byte("{}")}
	if l.payload != nil {
		content.Payload = l.payload
	}
	if key := l.keys[partition][offset]; key != "" {
		content.Metadata = segment.Metadata(nil).WithKey([]byte(key))
	}
	if job, isOfTask := l.contents[store.Place{Partition: partition, Offset: offset}]; isOfTask {
		job.fill(&content)
	}
	return newRecord(partition, offset, content)
}

func (l *simLog) expectPartitions([]want) error   { return nil }
func (l *simLog) expectMessages([]*message) error { return nil }
func (l *simLog) exhausted() bool                 { return false }

func (*simLog) prefetch(*Claim) (bool, error) { return false, nil }
