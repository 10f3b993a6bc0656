package group

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/api/kafka/group/subscription"
	"waggle/broker"
	"waggle/feature"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

const (
	// maxGroupID is the limit of every consumer group's name, in bytes.
	maxGroupID = 1024
	// maxName bounds member IDs, instance IDs and the names of protocols, in bytes.
	maxName = 255
	// Timeout bounds the database work of one request, apart from its wait for other members.
	Timeout = 20 * time.Second
)

// Key identifies a group.
type Key = store.Key

// Coordinator answers the group requests that reach one broker. It is safe for concurrent use.
type Coordinator struct {
	db     *pg.DB
	broker *broker.Broker
	log    *zap.Logger

	turns      turns
	heartbeats *batcher[*heartbeat]
	waiters    *batcher[*waiter]
	views      *views
	topics     *subscription.Cache
	// changed ends the pause between two polls.
	changed chan struct{}
	// outage is when this broker last saw the database fail, or nil.
	outage atomic.Pointer[time.Time]
	// warnings limits the log's lines about refusals that clients repeat.
	warnings rate.Sometimes

	rebalances, expired prometheus.Counter
	commits             *prometheus.CounterVec
}

// New returns a coordinator. It answers requests while Run is running.
func New(env feature.Env) *Coordinator {
	metrics := promauto.With(env.Registerer)
	c := &Coordinator{
		db:         env.DB,
		broker:     env.Broker,
		log:        env.Logger,
		heartbeats: newBatcher[*heartbeat](),
		waiters:    newBatcher[*waiter](),
		views:      newViews(),
		topics:     subscription.NewCache(env.Broker),
		changed:    make(chan struct{}, 1),
		warnings:   rate.Sometimes{Interval: 10 * time.Second},
		rebalances: metrics.NewCounter(prometheus.CounterOpts{
			Name: "waggle_kafka_rebalances_total",
			Help: "Rebalances of Kafka groups that this broker completed.",
		}),
		expired: metrics.NewCounter(prometheus.CounterOpts{
			Name: "waggle_kafka_members_expired_total",
			Help: "Members of Kafka groups that this broker removed after a session or rebalance timeout.",
		}),
		commits: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "waggle_kafka_commits_total",
			Help: "OffsetCommit and TxnOffsetCommit requests by result: ok, refused or failed.",
		}, []string{"result"}),
	}

	for _, result := range []string{"ok", "refused", "failed"} {
		c.commits.WithLabelValues(result)
	}
	return c
}

// Run records heartbeats and polls for waiting requests until ctx ends. It sends nothing while there are none.
func (c *Coordinator) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { c.recordHeartbeats(ctx) })
	loops.Go(func() { c.poll(ctx) })
	loops.Go(func() { c.followViews(ctx) })
	loops.Wait()
}

// CheckID refuses a group ID that cannot be the name of a consumer group.
func CheckID(id string) error {
	if id == "" || id == broker.QueueMode || !storable(id, maxGroupID) {
		return kerr.InvalidGroupID
	}
	return nil
}

// checkSender refuses names that the database cannot hold.
func checkSender(key Key, who state.Identity) error {
	if err := CheckID(key.Name); err != nil {
		return err
	}
	if !storable(who.MemberID, maxName) {
		return kerr.UnknownMemberID
	}
	if !storable(who.InstanceID, maxName) {
		return kerr.InvalidRequest
	}
	return nil
}

func storable(text string, limit int) bool {
	return len(text) <= limit && utf8.ValidString(text) && !strings.Contains(text, "\x00")
}

// shorten makes any text storable.
func shorten(text string, limit int) string {
	text = text[:min(len(text), limit)]
	return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", ""), "")
}

func isRefusal(err error) bool {
	_, refused := errors.AsType[*kerr.Error](err)
	return refused
}

// transition applies a group's overdue deadlines and then a request, and returns the result. What has changed is also
// stored if apply returns a refusal. apply may be called several times. It is not called if the request's permit
// does not cover the group.
func (c *Coordinator) transition(ctx context.Context, key Key,
	apply func(context.Context, *store.Tx) error,
) (*store.Snapshot, error) {
	leave, err := c.turns.enter(ctx, key)
	if err != nil {
		return nil, err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	permit := permitOf(ctx)
	var after *store.Snapshot
	var token int64
	var generation int32
	var expired int
	var refusal error
	err = store.Update(ctx, c.db, key, permit != nil, func(tx *store.Tx) error {
		if err := tx.Decode(c.views.members(key)); err != nil {
			return err
		}
		token = tx.Token
		generation = tx.Generation
		expired = tx.Advance(c.clock(tx.Now))

		refusal = permit.checkGroup(key.Name, tx.Group)
		if refusal == nil {
			refusal = apply(ctx, tx)
		}
		if refusal != nil && !isRefusal(refusal) {
			return refusal
		}

		after = tx.Snapshot
		return tx.Save(ctx, tx.NextCheck(c.clock(tx.Now)))
	})
	if err != nil {
		c.views.update(key, nil)
		c.noteFailure(err)
		return nil, err
	}

	c.views.update(key, after)
	if errors.Is(refusal, state.ErrOtherProtocol) {
		c.warn(key, refusal.Error())
	}
	c.expired.Add(float64(expired))
	if after.Generation != generation && after.Phase != state.Empty {
		c.rebalances.Inc()
	}
	if after.Token != token {
		chans.Signal(c.changed)
	}
	return after, refusal
}

// advance applies a group's overdue deadlines.
func (c *Coordinator) advance(ctx context.Context, key Key) (*store.Snapshot, error) {
	return c.transition(ctx, key, func(context.Context, *store.Tx) error { return nil })
}

// current returns a group without overdue deadlines. It takes no lock unless there are some.
func (c *Coordinator) current(ctx context.Context, key Key) (*store.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	permit := permitOf(ctx)
	snapshot, err := store.Load(ctx, c.db, key, permit != nil)
	if err != nil {
		c.noteFailure(err)
		return nil, err
	}
	if snapshot.Due() {
		return c.advance(ctx, key)
	}
	return snapshot, permit.checkGroup(key.Name, snapshot.Group)
}

// clock translates the end of the last outage to the database's time.
func (c *Coordinator) clock(now time.Time) state.Clock {
	clock := state.Clock{Now: now}
	if outage := c.outage.Load(); outage != nil {
		clock.Recovered = now.Add(-time.Since(*outage))
	}
	return clock
}

func (c *Coordinator) noteFailure(err error) {
	if pg.Unreachable(err) {
		c.noteOutage()
	}
}

func (c *Coordinator) noteOutage() { c.outage.Store(new(time.Now())) }

// warn logs the cause of a refusal, for responses that have no room for one.
func (c *Coordinator) warn(key Key, cause string) {
	c.warnings.Do(func() {
		c.log.Warn("refused a request of a Kafka group", zap.String("code", "WG0920"),
			zap.Stringer("tenant", key.Tenant), zap.String("group", key.Name), zap.String("cause", cause))
	})
}

// explain turns errors that retrying does not cure into refusals.
func (c *Coordinator) explain(key Key, err error) error {
	switch {
	case errors.Is(err, broker.ErrUnknownTopic):
		return kerr.UnknownTopicOrPartition
	case errors.Is(err, broker.ErrMessageDelivery):
		c.warn(key, err.Error())
		return state.Refuse(kerr.InconsistentGroupProtocol, "%v", err)
	case errors.Is(err, broker.ErrLimit), errors.Is(err, store.ErrTooManyGroups),
		errors.Is(err, store.ErrTooManyOffsets):
		c.warn(key, err.Error())
		return state.Refuse(kerr.PolicyViolation, "%v", err)
	}
	return err
}
