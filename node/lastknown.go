package node

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	pgcluster "waggle/pg/cluster"
)

const (
	// lookTimeout bounds how long a view of the cluster waits for the database.
	lookTimeout = 2 * time.Second
	// lookPause is how long nobody looks again after one did in vain, so that a dashboard is answered at once.
	lookPause = time.Second
)

// lastKnown is what the database last said of the cluster. Views show it while the database does not answer: that is when
// people look at them.
type lastKnown struct {
	mu      sync.Mutex // guards what follows
	vain    time.Time  // when the database last did not answer
	leader  heardLeader
	brokers []pgcluster.Broker
	jobs    []pgcluster.JobState
	hasKeys bool
}

// look asks the database and keeps its answer in last. While there is none it returns the one before.
func look[T any](n *Node, last *T, ask func(context.Context) (T, error)) T {
	n.known.mu.Lock()
	answer, inVain := *last, time.Since(n.known.vain) < lookPause
	n.known.mu.Unlock()
	if inVain {
		return answer
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookTimeout)
	defer cancel()
	latest, err := ask(ctx)
	n.known.mu.Lock()
	defer n.known.mu.Unlock()
	if err != nil {
		n.logger.Warn("could not read the cluster's state; showing the last known one",
			zap.String("code", "WG0103"), zap.Error(err))
		n.known.vain = time.Now()
		return *last
	}
	*last = latest
	return latest
}

// heardLeader is who led when the database was asked.
type heardLeader struct {
	row *pgcluster.Leader
	at  time.Time
}

// currentLeader is nil while nobody leads.
func (n *Node) currentLeader() *pgcluster.Leader {
	heard := look(n, &n.known.leader, func(ctx context.Context) (heardLeader, error) {
		row, err := pgcluster.ReadLeader(ctx, n.db, lease)
		return heardLeader{row, time.Now()}, err
	})
	if time.Since(heard.at) > lease { // for longer nobody leads without the database
		return nil
	}
	return heard.row
}

func (n *Node) liveBrokers() []pgcluster.Broker { return look(n, &n.known.brokers, n.trustedBrokers) }

func (n *Node) jobStates() []pgcluster.JobState {
	list := func(ctx context.Context) ([]pgcluster.JobState, error) { return pgcluster.ListJobs(ctx, n.db) }
	return look(n, &n.known.jobs, list)
}
