package bench

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
)

const (
	pipelineStages    = 3
	consumersPerStage = 6
)

// pipelineSide pushes into the first of three queues; the consumers of the first two pass on what they pop, those of the third
// only acknowledge. What counts is what comes out at the end.
func (r *runner) pipelineSide(ctx context.Context, side string) (*sample, error) {
	queues := make([]string, pipelineStages)
	prefix := ""
	for stage := range queues {
		name, its, err := r.newDrainedQueue(ctx, fmt.Sprintf("%s-%d", side, stage), "", partitions)
		if err != nil {
			return nil, err
		}
		if queues[stage] = name; stage == 0 {
			prefix = its
		}
	}
	var stored, wanted atomic.Int64
	wanted.Store(math.MaxInt64)
	waits := newBacklog(backlog100, batch100)
	push := &pushLoad{
		targets: r.targets[:1], queue: queues[0], prefix: prefix, connections: connections100, batch: batch100, partitions: partitions,
		stored: &stored, backlog: waits,
	}
	stages := make([]*drainLoad, pipelineStages)
	for i := range stages {
		stages[i] = &drainLoad{
			target: r.targets[0], queue: queues[i], consumers: consumersPerStage, ask: askBatch(batch100), ackLast: r.config.AckLast,
			audit: newAudit(prefix, connections100, partitions), wanted: &wanted, consumed: new(atomic.Int64),
		}
		push.audits = append(push.audits, stages[i].audit)
		if i < pipelineStages-1 {
			next := queues[i+1]
			stages[i].move = func() *mover { return &mover{queue: next, together: side == sidePipeline} }
		}
	}
	last := stages[pipelineStages-1]
	last.backlog = waits
	got := r.timed(ctx, func(ctx context.Context, s span) func() *sample {
		pushed := push.run(ctx, s)
		drained := make([]func() *sample, pipelineStages)
		for i, stage := range stages {
			drained[i] = stage.run(ctx, s, liveGrace)
		}
		return func() *sample {
			sum := pushed()
			wanted.Store(stored.Load())
			entered := sum.messages
			for i, wait := range drained {
				stage := wait()
				if i == pipelineStages-1 {
					sum.messages, sum.latencies = 0, newHistogram()
				} else {
					stage.messages, stage.latencies = 0, newHistogram()
				}
				sum.merge(stage)
			}
			sum.messages = min(sum.messages, entered)
			return sum
		}
	}, r.cluster.pids())
	got.tally = tallyOf(push.audits)
	return got, nil
}
