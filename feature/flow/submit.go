package flow

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/feature/pushitem"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

const (
	maxNameBytes = 256
	// maxQueues keeps a flow's row, and a page of flows, small.
	maxQueues = 100
	// jobOverhead is roughly the memory that starting a job takes besides its message.
	jobOverhead = 1024
)

var (
	validID  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:-]{0,127}$`)
	errQuota = feature.Refuse(http.StatusForbidden, "flows_quota_exceeded",
		"the tenant has %d running flows; cancel some, or wait until they have ended", maxRunning)
)

// Plan is a flow to submit. The caller has applied the limits of stages and jobs.
type Plan struct {
	// ID names the flow in its tenant, and Name describes it.
	ID, Name string
	// Submit, if set, is the same in all tries of one submit. The flow is no duplicate for the submit that started it.
	Submit string
	// Continues starts the next stage after failures too.
	Continues bool
	// Awaited says that a job waits for the flow; see package step.
	Awaited bool
	// Stages has at least one.
	Stages []Stage
}

// Stage is jobs that start together.
type Stage struct {
	// Jobs may be empty.
	Jobs []Job
	// Single is only stored and returned.
	Single bool
}

// Job is a message without a transaction ID, and the group whose outcome counts.
type Job struct {
	broker.PushItem
	// Group is the group's name.
	Group string
}

// submission is a plan in its stored form.
type submission struct {
	flow    store.Flow
	jobs    []*pendingJob
	awaited bool
}

// Submit stores a flow and starts its first stage, in one transaction. If the ID is taken, it changes nothing.
func (s *Service) Submit(ctx context.Context, tenant uuid.UUID, subject string, plan Plan) (duplicate bool, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	u, err := newSubmission(tenant, subject, plan)
	if err != nil {
		return false, err
	}
	if err := s.admit(ctx, &u.flow); err != nil {
		return false, err
	}
	if plan.Awaited {
		if err := s.admitAwaited(ctx, u); err != nil {
			return false, err
		}
	}
	return s.insertOnce(ctx, u)
}

// insertOnce inserts the flow, unless its ID is taken.
func (s *Service) insertOnce(ctx context.Context, u *submission) (duplicate bool, _ error) {
	for {
		found, err := s.findFor(ctx, u.flow.Tenant, u.flow.ID, grant.ToProduce)
		if !errors.Is(err, ErrNotFound) {
			return err == nil && !bytes.Equal(found.Ref[submitMark:], u.flow.Ref[submitMark:]), err
		}
		if err := s.insert(ctx, u); !lostRace(err) {
			return false, err
		}
	}
}

// submitMark is where a flow's ref has the bytes that tell its submit from others. Without one, they are random.
const submitMark = 9

func newRef(tenant uuid.UUID, plan Plan) uuid.UUID {
	ref := uuid.Must(uuid.NewV7())
	if plan.Submit != "" {
		digest := sha256.Sum256(fmt.Appendf(nil, "%s %s %s", tenant, plan.ID, plan.Submit))
		copy(ref[submitMark:], digest[:])
	}
	return ref
}

func newSubmission(tenant uuid.UUID, subject string, plan Plan) (*submission, error) {
	if !validID.MatchString(plan.ID) {
		return nil, job.Invalid("id must have up to 128 letters, digits and . _ : -, and begin with a letter or digit")
	}
	if len(plan.Name) > maxNameBytes || pushitem.CheckName("name", plan.Name) != nil {
		return nil, job.Invalid("name must have at most %d bytes, without control characters", maxNameBytes)
	}

	u := &submission{awaited: plan.Awaited, flow: store.Flow{
		Ref: newRef(tenant, plan), Tenant: tenant, ID: plan.ID, Name: plan.Name, Owner: []byte(subject),
		Continues: plan.Continues, Queues: []string{},
	}}
	for number, stage := range plan.Stages {
		if stage.Single && len(stage.Jobs) != 1 {
			return nil, job.Invalid("stages[%d].single needs exactly one job", number)
		}
		u.flow.StageSizes = append(u.flow.StageSizes, len(stage.Jobs))
		u.flow.Singles = append(u.flow.Singles, stage.Single)

		for i := range stage.Jobs {
			if err := u.add(number, stage.Jobs[i]); err != nil {
				return nil, job.Invalid("stages[%d].jobs[%d]: %v", number, i, err)
			}
		}
	}

	u.flow.Stage = u.flow.StageAfter(-1)
	u.flow.Running = u.flow.StageSizes[u.flow.Stage]
	return u, nil
}

func (u *submission) add(stage int, planned Job) error {
	message, position := planned.PushItem, len(u.jobs)
	header := fmt.Appendf(nil, "%s/%d/%d", u.flow.ID, stage, position)
	message.Metadata = slices.Clip(message.Metadata.WithoutHeader(taskinfo.FlowHeader))
	message.Metadata = message.Metadata.WithHeader([]byte(taskinfo.FlowHeader), header)
	if err := pushitem.Check(&message); err != nil {
		return err
	}

	task := taskinfo.TaskOf(message.Metadata.Headers())
	if task != "" {
		if err := taskinfo.CheckName("the header "+taskinfo.TaskHeader, task); err != nil {
			return err
		}
	}

	if !slices.Contains(u.flow.Queues, message.Queue) {
		u.flow.Queues = append(u.flow.Queues, message.Queue)
	}
	if len(u.flow.Queues) > maxQueues {
		return fmt.Errorf("queue exceeds the limit of %d different queues in a flow", maxQueues)
	}

	u.flow.Bytes += len(message.Payload) + len(message.Metadata) + jobOverhead
	u.jobs = append(u.jobs, &pendingJob{flow: &u.flow, message: message, Job: store.Job{
		Flow: u.flow.Ref, Position: position, Stage: stage, Task: task, Queue: message.Queue, GroupName: planned.Group,
	}})
	return nil
}

func (s *Service) admit(ctx context.Context, flow *store.Flow) error {
	if !grant.From(ctx).AllowsSome(grant.Produce) && len(flow.Queues) == 0 {
		return grant.Require(ctx, grant.ToProduce("*"))
	}
	for _, queue := range flow.Queues {
		if err := grant.Require(ctx, grant.ToProduce(queue)); err != nil {
			return err
		}
	}
	return s.gate.Allow(flow.Tenant, 1)
}

func (s *Service) insert(ctx context.Context, u *submission) error {
	room, err := s.gate.Room(ctx, u.flow.Tenant, 1)
	if err != nil {
		return err
	}
	if room == 0 {
		return errQuota
	}
	if err := s.requireGroups(ctx, u); err != nil {
		return err
	}
	packed, err := s.pack(u.jobs[u.flow.Running:])
	if err != nil {
		return err
	}

	request := appendOf(u.jobs[:u.flow.Running])
	request.Claim = func(ctx context.Context, tx *pg.BundleTx) error {
		if err := timer.RequireEncryption(ctx, tx.Tx(), packed...); err != nil {
			return err
		}
		err := store.Insert(ctx, tx, &u.flow, rowsOf(u.jobs), u.groups())
		if err == nil && u.awaited {
			store.MarkAwaited(tx, u.flow.Ref)
		}
		return err
	}
	if err := s.env.Broker.Append(ctx, request); err != nil {
		return err
	}

	s.gate.Add(u.flow.Tenant, 1)
	s.events.WithLabelValues("submitted").Inc()
	if u.flow.Running == 0 {
		s.noteEnd(&u.flow)
	}
	return nil
}

// groups returns the IDs of the jobs' groups, in the order in which they are locked.
func (u *submission) groups() []int64 {
	ids := make([]int64, len(u.jobs))
	for i, j := range u.jobs {
		ids[i] = j.target.Group
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (s *Service) requireGroups(ctx context.Context, u *submission) error {
	if err := s.findGroups(ctx, u.jobs); err != nil {
		return err
	}

	for _, j := range u.jobs {
		if j.target.Group == 0 {
			first, _ := u.flow.Positions(j.Stage)
			return job.Invalid("stages[%d].jobs[%d].group: queue %q has no group %q with key or message delivery; "+
				"declare its app, or start its worker", j.Stage, j.Position-first, j.Queue, j.GroupName)
		}
	}
	return nil
}

// pack stores the messages of later stages in their rows, in the form of timers.
func (s *Service) pack(jobs []*pendingJob) ([]*timer.Timer, error) {
	packed := make([]*timer.Timer, len(jobs))
	for i, j := range jobs {
		content, err := s.timers.Pack(j.flow.Tenant, "", j.message)
		if err != nil {
			return nil, err
		}

		packed[i] = &content
		j.State = client.JobWaiting
		j.Body, j.Sealed, j.PartitionName = content.Content, content.Sealed, content.Partition
	}
	return packed, nil
}
