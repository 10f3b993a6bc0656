package api

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/step"
	"waggle/internal/domain/stepinfo"
)

const (
	// maxBatchedSteps bounds each list of a batch, and maxBatchBytes the steps of its response.
	maxBatchedSteps, maxBatchBytes = 128, 1 << 20
	// stepOverhead is about the size of a step's other fields.
	stepOverhead = 256
)

var (
	stepBatchFields = fieldSet{Of: "a batch of steps", Names: []string{"reads", "steps"}}
	stepReadFields  = fieldSet{Of: "a read of steps", Names: []string{"queue", "idempotencyKey"}}
)

// stepReads has the queue and the idempotency key of each job.
type stepReads struct {
	queues []string
	keys   []uuid.UUID
}

type stepWrite struct {
	holder  step.Holder
	request step.Request
}

// stepBatch is a response. An element is null if it has failed or does not fit, and the client then sends it alone.
type stepBatch struct {
	Reads []*[]stepinfo.Step `json:"reads"`
	Steps []*stepinfo.Step   `json:"steps"`
	// Workflows is as in the response of a single read.
	Workflows bool `json:"workflows,omitempty"`

	bytes atomic.Int64
}

// fits counts the steps towards the size of the response.
func (b *stepBatch) fits(steps ...stepinfo.Step) bool {
	var size int64
	for i := range steps {
		size += int64(len(steps[i].Value) + len(steps[i].Name) + stepOverhead)
	}
	if b.bytes.Add(size) <= maxBatchBytes {
		return true
	}
	b.bytes.Add(-size)
	return false
}

// serveStepBatch is POST /api/v1/tasks/steps/batch. Its steps are stored side by side, so they share rounds.
func (s *stepHandlers) serveStepBatch(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	reads, writes, err := readStepBatch(x.Tenant, body)
	if err != nil {
		return nil, err
	}
	batch := &stepBatch{Steps: make([]*stepinfo.Step, len(writes))}
	batch.Workflows = len(reads.keys) > 0 && s.steps.HasWorkflows()

	var writers sync.WaitGroup
	for i, write := range writes {
		writers.Go(func() {
			stored, err := s.steps.Store(ctx, write.holder, write.request)
			if err == nil && batch.fits(stored) {
				batch.Steps[i] = &stored
			}
		})
	}

	s.readSteps(ctx, x.Tenant, reads, batch)
	writers.Wait()
	return batch, nil
}

// readSteps sets the reads of the response.
func (s *stepHandlers) readSteps(ctx context.Context, tenant uuid.UUID, reads stepReads, batch *stepBatch) {
	batch.Reads = make([]*[]stepinfo.Step, len(reads.keys))
	if len(reads.keys) == 0 {
		return
	}
	without, err := s.steps.WithoutSteps(ctx, tenant, reads.queues, reads.keys)
	if err != nil {
		return
	}

	for i, key := range reads.keys {
		if without[i] {
			batch.Reads[i] = &[]stepinfo.Step{}
			continue
		}
		steps, err := s.steps.ReadSmall(ctx, tenant, reads.queues[i], key)
		if err == nil && batch.fits(steps...) {
			batch.Reads[i] = &steps
		}
	}
}

func readStepBatch(tenant uuid.UUID, body []byte) (reads stepReads, writes []stepWrite, _ error) {
	const tooMany = "a batch has at most 128; send the others in another"
	r := stepBatchFields.readBodyFields(body)
	for i, raw := range r.list("reads", maxBatchedSteps, tooMany) {
		fields := stepReadFields.readFields(raw)
		queue := fields.name("queue")
		key, err := parseIdempotencyKey(fields.text("idempotencyKey", ""))
		if fields.note(err); fields.err != nil {
			return reads, nil, job.Invalid("reads[%d]: %v", i, fields.err)
		}
		reads.queues = append(reads.queues, queue)
		reads.keys = append(reads.keys, key)
	}

	for i, raw := range r.list("steps", maxBatchedSteps, tooMany) {
		fields := stepFields.readFields(raw)
		writes = append(writes, stepWrite{holder: fields.holder(tenant), request: fields.stepRequest()})
		if fields.err != nil {
			return reads, nil, job.Invalid("steps[%d]: %v", i, fields.err)
		}
	}
	if r.err != nil {
		return reads, nil, job.Invalid("%v", r.err)
	}
	return reads, writes, nil
}
