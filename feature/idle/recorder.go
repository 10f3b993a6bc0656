package idle

import (
	"context"
	"math"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/feature/idle/store"
	"waggle/pg"
)

const (
	// A period ends if its recent empty pops differ from the estimate by more than this share, plus popsOfJitter for
	// each waiting pop. That is first checked after minutesToJudge.
	tolerance      = 0.1
	popsOfJitter   = 2
	minutesToJudge = 2
	recentMinutes  = 10
)

// Recorder keeps the periods of either one broker's queues or its workers. Call the method for that kind once per
// interval, with a context that is bound to a history. It is not safe for concurrent use.
type Recorder struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives failures.
	Logger *zap.Logger
	// Broker is the broker's name.
	Broker string
	// Interval is the time between two writes.
	Interval time.Duration

	history pg.History
	// run is zero while no period is open.
	run        uuid.UUID
	lastNumber int64
	// streaks has the states of the last interval.
	streaks map[store.State]streak
	// parked has the waiting pops that were counted then, by queue.
	parked map[int64]int64
}

// streak is a state's open period, or else the sample from which the next one takes its rate.
type streak struct {
	// number is that of the open period, or 0.
	number         int64
	emptyPerMinute float64
	minutes        float64
	emptyPops      int64
	// surplus is the empty pops beyond the estimate. It fades over recentMinutes.
	surplus float64
}

func (s streak) hasDrifted(parked int64) bool {
	expected := s.emptyPerMinute * min(s.minutes, recentMinutes)
	allowed := tolerance*expected + float64(popsOfJitter*parked)
	return s.minutes >= minutesToJudge && math.Abs(s.surplus) > allowed
}

func (r *Recorder) covers(state store.State) bool { return r.streaks[state].number != 0 }

// record takes the states of one interval, with the empty pops of each.
func (r *Recorder) record(ctx context.Context, observed map[store.State]int64) {
	if history := pg.HistoryOf(ctx); history != r.history {
		r.history = history
		r.abandon()
	}

	update, hasOpen := r.advance(observed)
	if !hasOpen && len(update.Ended) == 0 {
		r.run = uuid.Nil
		return
	}
	if r.run == uuid.Nil {
		r.run, update.IsFirst = uuid.New(), true
	}
	update.Run, update.Broker, update.Lifetime = r.run, r.Broker, r.Interval+Grace

	stored, err := store.Write(ctx, r.DB, update)
	if err != nil {
		r.Logger.Warn("idle periods not written; writing metric rows instead",
			zap.String("code", "WG0104"), zap.Error(err))
	}
	if !stored {
		r.abandon()
	}
}

func (r *Recorder) abandon() { r.run, r.streaks = uuid.Nil, nil }

// advance replaces the streaks, and returns the periods that begin and end.
func (r *Recorder) advance(observed map[store.State]int64) (update store.Update, hasOpen bool) {
	next := make(map[store.State]streak, len(observed))
	for state, emptyPops := range observed {
		s, continues := r.streaks[state]
		s.minutes += r.Interval.Minutes()
		s.emptyPops += emptyPops
		s.surplus *= math.Exp(-r.Interval.Minutes() / recentMinutes)
		s.surplus += float64(emptyPops) - s.emptyPerMinute*r.Interval.Minutes()

		switch {
		case continues && s.number == 0:
			r.lastNumber++
			rate := float64(s.emptyPops) / max(s.minutes, 1)
			s = streak{number: r.lastNumber, emptyPerMinute: rate, minutes: r.Interval.Minutes(), emptyPops: emptyPops}
			update.Begun = append(update.Begun, store.Period{State: state, Number: s.number, EmptyPerMinute: rate})
		case s.hasDrifted(state.Parked):
			s.number = 0
		}
		next[state] = s
		hasOpen = hasOpen || s.number != 0
	}

	for state, s := range r.streaks {
		if s.number != 0 && next[state].number == 0 {
			update.Ended = append(update.Ended, s.number)
			update.EmptyPops = append(update.EmptyPops, s.emptyPops)
		}
	}
	r.streaks = next
	return update, hasOpen
}
