package flow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// startBytes bounds the flows whose stages start in one transaction. A larger flow starts alone.
const startBytes = 4 << 20

// pendingJob is a job that has not been appended.
type pendingJob struct {
	store.Job
	flow    *store.Flow
	message broker.PushItem
	target  store.Target
}

func (j *pendingJob) groupName() store.GroupName {
	return store.GroupName{Tenant: j.flow.Tenant, Queue: j.Queue, Group: j.GroupName}
}

func rowsOf(jobs []*pendingJob) []*store.Job {
	rows := make([]*store.Job, len(jobs))
	for i, j := range jobs {
		rows[i] = &j.Job
	}
	return rows
}

// lostRace reports whether a transaction was rolled back because what it had read has changed.
func lostRace(err error) bool {
	return errors.Is(err, store.ErrChanged) || errors.As(err, new(*broker.QueuesGoneError))
}

// findGroups sets the jobs' targets, and makes those groups record outcomes from now on.
func (s *Service) findGroups(ctx context.Context, jobs []*pendingJob) error {
	targets := map[store.GroupName]store.Target{}
	for _, j := range jobs {
		targets[j.groupName()] = store.Target{}
	}
	names := slices.Collect(maps.Keys(targets))
	found, err := store.FindTargets(ctx, s.env.DB, names)
	if err != nil {
		return err
	}

	for i, target := range found {
		targets[names[i]] = target
		if target.Group == 0 || target.HasFlows {
			continue
		}
		err := s.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
			store.EnableFlows(tx, target.Group)
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, j := range jobs {
		j.target = targets[j.groupName()]
	}
	return nil
}

// appendOf returns a request that appends the jobs and puts their places in their rows. Each must have a group.
func appendOf(jobs []*pendingJob) broker.AppendRequest {
	request := broker.AppendRequest{KeepDuplicates: true, Messages: make([]broker.Accepted, len(jobs))}
	for i, j := range jobs {
		request.Messages[i] = broker.Accepted{
			PushItem: j.message, Tenant: j.flow.Tenant, ProducerSub: string(j.flow.Owner), QueueID: j.target.Queue,
		}
	}

	request.Placed = func(i int, partition, offset int64) {
		j := jobs[i]
		j.State, j.Body, j.Sealed = client.JobRunning, nil, false
		j.Group, j.Partition, j.Offset = j.target.Group, partition, offset
	}
	return request
}

// start starts the next stages of flows that are ready. It leaves those that are blocked to the leader's next poll, and
// returns their number.
func (s *Service) start(ctx context.Context, flows []*store.Flow) (blocked int, _ error) {
	byCause := map[string][]*store.Flow{}
	for len(flows) > 0 {
		count := batchSize(flows)
		if err := s.startBatch(ctx, flows[:count], byCause); err != nil {
			return 0, err
		}
		flows = flows[count:]
	}

	for cause, flows := range byCause {
		blocked += len(flows)
		s.events.WithLabelValues("blocked").Add(float64(len(flows)))
		err := s.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
			store.Block(tx, flows, cause)
			return nil
		})
		if err != nil {
			return blocked, err
		}
	}
	return blocked, nil
}

// batchSize returns how many of the flows start in the first transaction.
func batchSize(flows []*store.Flow) int {
	count, bytes := 1, flows[0].Bytes
	for count < len(flows) && bytes+flows[count].Bytes <= startBytes {
		bytes += flows[count].Bytes
		count++
	}
	return count
}

// stage is the next stage of a flow.
type stage struct {
	flow *store.Flow
	jobs []*pendingJob
}

// startBatch tries one transaction, and then one for each flow, so that a flow which cannot start holds up no other. It
// adds such flows to blocked, by cause.
func (s *Service) startBatch(ctx context.Context, flows []*store.Flow, blocked map[string][]*store.Flow) error {
	stages, err := s.nextStages(ctx, flows)
	if err != nil || len(stages) > 1 && s.commit(ctx, stages...) == nil {
		return err
	}

	// A locked partition makes each attempt wait. Flows that use the same queues would meet it too.
	locked := map[string]error{}
	for _, next := range stages {
		queues := fmt.Sprint(next.flow.Tenant, next.flow.Queues)
		err := locked[queues]
		if err == nil {
			err = s.commit(ctx, next)
		}

		switch {
		case err == nil, errors.Is(err, store.ErrChanged):
			continue
		case ctx.Err() != nil, pg.Unreachable(err):
			return err
		case pg.LockTimedOut(err):
			locked[queues] = err
		}
		cause := broker.CauseOf(err).Error()
		if pg.Classify(err) == pg.Contended {
			cause = "" // it need not wait behind the flows with lasting causes
		}
		blocked[cause] = append(blocked[cause], next.flow)
	}
	return nil
}

// nextStages leaves out those that have started meanwhile.
func (s *Service) nextStages(ctx context.Context, flows []*store.Flow) ([]*stage, error) {
	rows, err := store.NextJobs(ctx, s.env.DB, flows)
	if err != nil {
		return nil, err
	}

	stages := make([]*stage, len(flows))
	byFlow := make(map[uuid.UUID]*stage, len(flows))
	for i, flow := range flows {
		stages[i] = &stage{flow: flow}
		byFlow[flow.Ref] = stages[i]
	}
	jobs := make([]*pendingJob, len(rows))
	for i, row := range rows {
		next := byFlow[row.Flow]
		jobs[i] = &pendingJob{Job: *row, flow: next.flow}
		next.jobs = append(next.jobs, jobs[i])
	}

	hasStarted := func(next *stage) bool { return len(next.jobs) > 0 && next.jobs[0].State != client.JobWaiting }
	return slices.DeleteFunc(stages, hasStarted), s.findGroups(ctx, jobs)
}

// commit starts the stages in one transaction. A job whose group is gone is dropped instead of appended.
func (s *Service) commit(ctx context.Context, stages ...*stage) error {
	var flows []*store.Flow
	var jobs, deliverable []*pendingJob
	for _, next := range stages {
		flows = append(flows, next.flow)
		for _, waiting := range next.jobs {
			jobs = append(jobs, new(*waiting)) // a later attempt needs the original
		}
	}

	for _, j := range jobs {
		if j.target.Group == 0 {
			j.State, j.Sealed = client.JobDropped, false
			j.Body = jobinfo.EncodeBody(deletedText(j.target.Queue != 0), []string{""})
			continue
		}
		if err := s.unpack(j); err != nil {
			return err
		}
		deliverable = append(deliverable, j)
	}

	request := appendOf(deliverable)
	request.NoWait = true
	request.Claim = func(ctx context.Context, tx *pg.BundleTx) error {
		return store.Start(ctx, tx, flows, rowsOf(jobs))
	}
	if err := s.env.Broker.Append(ctx, request); err != nil {
		return err
	}
	s.events.WithLabelValues("stage_started").Add(float64(len(flows)))
	return nil
}

// unpack reverses pack.
func (s *Service) unpack(j *pendingJob) (err error) {
	j.message, err = s.timers.Unpack(&timer.Timer{
		ID:        timer.ID{Tenant: j.flow.Tenant, Queue: j.Queue},
		Partition: j.PartitionName, Content: j.Body, Sealed: j.Sealed,
	})
	j.message.HasTransactionID = false
	return err
}
