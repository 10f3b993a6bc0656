package alert

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/alert/store"
	"waggle/feature/connector"
	"waggle/pg"
)

const (
	// JobTimeout leaves time to store the results after every check has timed out.
	JobTimeout = 3 * time.Minute
	// checkTimeout bounds one check.
	checkTimeout = 20 * time.Second
	// restFactor times its duration passes before a check runs again, which bounds its share of a connection.
	restFactor = 10
	cleanEvery = 5 * time.Minute
)

// Job is the leader's work during one term. It is not safe for concurrent use.
type Job struct {
	service  *Service
	fenced   *pg.Fenced
	checks   []*check
	trackers map[string]*tracker
	letters  letterScan
	// These choose the queues of checkLag, checkOpenLimit and checkSizes.
	lagging, crowded, large survey
	// restFactor and letterPage hold the constants of those names, except in tests.
	restFactor time.Duration
	letterPage int
	// connectedAt is when the job began, or last failed to read from the database.
	connectedAt time.Time
	cleanedAt   time.Time
}

// check observes one or more kinds of alert.
type check struct {
	kinds []string
	// run returns an observation for each kind that it has judged.
	run func(context.Context, Settings, *state) (map[string]*observation, error)
	// err is the error of the last run, and next the earliest time of the next.
	err  error
	next time.Time
}

// Job returns the job of a leadership term.
func (s *Service) Job(fenced *pg.Fenced) *Job {
	j := &Job{service: s, fenced: fenced, restFactor: restFactor, letterPage: letterPage, connectedAt: time.Now()}
	j.checks = []*check{
		{kinds: []string{kindBrokerLost, kindSpool, kindConnector, kindOutbox}, run: j.checkCluster},
		{kinds: []string{kindDeadLetters}, run: j.checkDeadLetters},
		{kinds: []string{kindDeadTimers}, run: j.checkDeadTimers},
		{kinds: []string{kindLag}, run: j.checkLag},
		{kinds: []string{kindClockStep}, run: j.checkClock},
		{kinds: []string{kindOpenLimit}, run: j.checkOpenLimit},
		{kinds: []string{kindQueueSize, kindQueueGrowth}, run: j.checkSizes},
		{kinds: []string{kindObjects}, run: j.checkObjects},
		{kinds: []string{kindNoWorker}, run: j.checkTaskWorkers},
	}

	j.trackers = map[string]*tracker{}
	for _, kind := range kinds {
		j.trackers[kind] = newTracker(kind)
	}
	return j
}

// Run runs the checks and pushes the messages that are due. It has the form of a leader job's batch, and returns the
// number of messages. A failed check is returned as an error after the results of the others have been stored.
func (j *Job) Run(ctx context.Context) (pushed int64, more bool, err error) {
	settings := j.service.settings()
	if settings == nil {
		j.service.ResetGauges()
		return 0, false, nil
	}

	current, now, err := j.read(ctx)
	if err != nil {
		j.connectedAt = time.Now()
		return 0, false, err
	}
	before, err := json.Marshal(current)
	if err != nil {
		return 0, false, fmt.Errorf("encode alerts: %w", err)
	}

	var checkErr error
	if len(current.Unsent) < maxUnsent {
		checkErr = j.observe(ctx, current, *settings, now)
	}

	pushed, err = j.commit(ctx, current, before, settings.Queue)
	return pushed, false, errors.Join(err, checkErr, j.clean(ctx))
}

// read returns the stored state and the database's time, which all leaders share.
func (j *Job) read(ctx context.Context) (*state, time.Time, error) {
	now, stored, err := store.ReadState(ctx, j.service.env.DB)
	if err != nil {
		return nil, now, fmt.Errorf("read alerts: %w", err)
	}

	current := &state{Alerts: map[string]map[string]*alert{}}
	if stored != nil {
		if err := json.Unmarshal(stored, current); err != nil {
			return nil, now, fmt.Errorf("decode alerts: %w", err)
		}
	}
	return current, now.UTC().Truncate(time.Millisecond), nil
}

// observe runs the checks that have rested, and applies their results.
func (j *Job) observe(ctx context.Context, current *state, settings Settings, now time.Time) error {
	var errs []error
	for _, c := range j.checks {
		if !time.Now().Before(c.next) {
			observations := j.runCheck(ctx, c, current, settings)
			for _, kind := range c.kinds {
				if seen := observations[kind]; seen != nil {
					j.trackers[kind].apply(current, seen, settings, now)
				}
			}
		}
		errs = append(errs, c.err)
	}
	return errors.Join(errs...)
}

// runCheck returns nothing if the check fails.
func (j *Job) runCheck(ctx context.Context, c *check, current *state, settings Settings) map[string]*observation {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	began := time.Now()
	observations, err := c.run(ctx, settings, current)
	c.next = time.Now().Add(j.restFactor * time.Since(began))
	if err == nil {
		c.err = nil
		return observations
	}

	c.err = fmt.Errorf("check %v: %w", c.kinds, err)
	for _, kind := range c.kinds {
		j.service.failures.WithLabelValues(kind).Inc()
	}
	return nil
}

// commit pushes the unsent messages and stores the state. If the push fails, the messages are stored with the state.
func (j *Job) commit(ctx context.Context, current *state, before []byte, queue string) (int64, error) {
	var pushErr error
	if len(current.Unsent) > 0 {
		pushErr = j.push(ctx, current, queue)
		if pushErr == nil {
			return j.notePushed(current), nil
		}
		pushErr = fmt.Errorf("push %d alerts to queue %q; they are kept and retried: %w",
			len(current.Unsent), queue, pushErr)
	}

	after, err := json.Marshal(current)
	if err == nil && !bytes.Equal(after, before) {
		err = j.write(ctx, *current, nil)
	}
	if err != nil {
		return 0, errors.Join(pushErr, fmt.Errorf("store alerts: %w", err))
	}
	j.service.setGauges(current)
	return 0, pushErr
}

func (j *Job) push(ctx context.Context, current *state, queue string) error {
	messages := make([]broker.Accepted, len(current.Unsent))
	for i, m := range current.Unsent {
		payload, err := json.Marshal(m)
		if err != nil {
			return err
		}
		id, err := uuid.NewV7()
		if err != nil {
			return err
		}

		metadata := segment.Metadata{}.WithKey([]byte(m.Alert + ":" + m.Subject))
		metadata = metadata.WithHeader([]byte(connector.TopicHeader), []byte("alert."+m.Alert+"."+m.State))

		// One partition takes all alerts, so that they have one order.
		item := broker.PushItem{Queue: queue, Partition: broker.DefaultPartition, Payload: payload, Metadata: metadata}
		messages[i] = broker.Accepted{PushItem: item, Tenant: broker.DefaultTenant, ID: id}
	}

	sent := *current
	sent.Unsent = nil
	return j.write(ctx, sent, messages)
}

// write stores the next revision of the state and appends the messages, in one fenced transaction.
func (j *Job) write(ctx context.Context, next state, messages []broker.Accepted) error {
	read := next.Revision
	next.Revision++
	encoded, err := json.Marshal(next)
	if err != nil {
		return err
	}

	claim := func(ctx context.Context, tx *pg.BundleTx) error {
		if err := j.fenced.Join(ctx, tx); err != nil {
			return err
		}
		return store.WriteState(ctx, tx.Tx(), encoded, read)
	}
	request := broker.AppendRequest{Messages: messages, KeepDuplicates: true, NoWait: true, Claim: claim}
	return j.service.env.Broker.Append(ctx, request)
}

// notePushed updates the metrics after a push, and returns the number of messages.
func (j *Job) notePushed(current *state) int64 {
	pushed := current.Unsent
	for _, m := range pushed {
		j.service.messages.WithLabelValues(m.Alert, m.State).Inc()
	}

	current.Unsent = nil
	j.service.setGauges(current)
	return int64(len(pushed))
}

func (j *Job) clean(ctx context.Context) error {
	if time.Since(j.cleanedAt) < cleanEvery {
		return nil
	}

	if err := store.CleanReports(ctx, j.fenced); err != nil {
		return fmt.Errorf("delete old reports: %w", err)
	}
	j.cleanedAt = time.Now()
	return nil
}
