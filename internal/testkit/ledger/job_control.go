package ledger

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/lib/retry"
	"waggle/internal/testkit"
)

const (
	// cancelPause is the longest time between two cancellations.
	cancelPause = 60 * time.Millisecond
	// statusReaders is how many statuses are read at once, so that they share rounds.
	statusReaders = 16
)

// jobCancel is one request to cancel a job.
type jobCancel struct {
	span
	job job
	// state is empty if the outcome is unknown.
	state client.JobState
}

// jobEnding is a job's status after the run.
type jobEnding struct {
	state client.JobState
	// result names the job, and the lease whose ack had the result.
	result receipt
}

// cancelJobs cancels random jobs until producing ends. It then still finishes its last cancellation.
func (j *Jobs) cancelJobs(ctx, producing context.Context) {
	for retry.Sleep(producing, rand.N(cancelPause)) == nil {
		victim, id := j.chooseVictim()
		if id == "" {
			continue
		}
		for !j.cancel(ctx, victim, id) && ctx.Err() == nil {
			testkit.BackOff(ctx)
		}
	}
}

// chooseVictim returns a job of the latest lease, or any unsettled one. The ID is empty if the job is not stored yet.
func (j *Jobs) chooseVictim() (victim job, id string) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if leases := j.history.leases; len(leases) > 0 && chance(40) {
		jobs := leases[len(leases)-1].jobs
		victim = jobs[rand.IntN(len(jobs))]
		return victim, j.history.stored[victim]
	}
	for victim = range j.unsettled {
		break
	}
	return victim, j.history.stored[victim]
}

// cancel returns false if it should be retried.
func (j *Jobs) cancel(ctx context.Context, victim job, id string) bool {
	ref := client.JobRef{Queue: j.group.Queue, Group: jobGroupName}
	switch {
	case chance(50):
		ref.ID = id
	case victim.Keyless:
		ref.TransactionID = victim.String()
	default:
		ref.TransactionID, ref.Key = victim.String(), victim.Series
	}

	sent := j.now()
	state, err := j.anyBroker().CancelJob(ctx, ref)
	noted := jobCancel{span: span{sent, j.now()}, job: victim, state: state}
	j.noteError(err)

	j.mu.Lock()
	defer j.mu.Unlock()
	j.history.cancels = append(j.history.cancels, noted)
	delete(j.unsettled, victim)
	switch state {
	case client.JobCancelled:
		j.events[eventCancelled]++
	case client.JobCancelling:
		j.events[eventCancelling]++
	}
	return err == nil || len(j.unexpected) > 0
}

func (j *Jobs) readEndings(t testing.TB) map[job]jobEnding {
	t.Helper()
	endings := map[job]jobEnding{}
	var readers errgroup.Group
	readers.SetLimit(statusReaders)

	for stored, id := range j.history.stored {
		readers.Go(func() error {
			ending, err := j.readEnding(t.Context(), id)
			j.mu.Lock()
			defer j.mu.Unlock()
			endings[stored] = ending
			return err
		})
	}
	require.NoError(t, readers.Wait())
	return endings
}

func (j *Jobs) readEnding(ctx context.Context, id string) (jobEnding, error) {
	status, err := j.cluster.JobStatus(ctx, client.JobRef{Queue: j.group.Queue, Group: jobGroupName, ID: id})
	if err != nil {
		return jobEnding{}, err
	}

	ending := jobEnding{state: status.State}
	err = json.Unmarshal(status.Result, &ending.result)
	return ending, err
}
