package steptest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

const reviewsPerRound, commentsPerReview = 12, 3

// The ways in which a review ends. The last two undo it.
const approved, rejected, withdrawn = "approved", "rejected", "withdrawn"

var reviewEndings = []string{approved, rejected, withdrawn}

// review is a job that takes two steps with undos, then comments, and then its verdict.
type review struct {
	ending string
	handle *task.Handle[[]string]
}

// reviewDocument writes journal lines as checkOut does. Its first waits for a message race a sleep.
func (s *shop) reviewDocument(ctx context.Context, _ task.None) ([]string, error) {
	job, run := task.Current(ctx).IdempotencyKey, rand.Text()
	record := func(event, value string) { _, _ = fmt.Fprintln(s.journal, event, job, run, value) }

	for _, name := range []string{"reserve", "bill"} {
		undo := task.Undo(func(_ context.Context, value string) error {
			testkit.Pause(0, maxWork)
			record("undo-"+name, value)
			return nil
		})
		do := func(context.Context) (string, error) { return secretPrefix + run, nil }
		value, err := task.Step(ctx, name, do, undo)
		if err != nil {
			return nil, err
		}
		record(name, value)
	}

	var heard []string
	for turn := 0; ; turn++ {
		message, err := nextMessage(ctx, turn)
		if err != nil {
			return nil, err
		}
		record(fmt.Sprint("turn-", turn), message.Topic+":"+message.Value)

		switch {
		case message.Topic == "comment":
			heard = append(heard, message.Value)
		case message.Value == rejected:
			return nil, worker.DeadLetter(errors.New(rejected))
		case message.Value == approved:
			return heard, nil
		}
	}
}

// nextMessage returns the zero value if a short sleep wins the race, which it can only in the first turns.
func nextMessage(ctx context.Context, turn int) (task.Message[string], error) {
	var message task.Message[string]
	receive := func(ctx context.Context) (err error) {
		message, err = task.Receive[string](ctx, fmt.Sprint("event-", turn), time.Hour, "comment", "verdict")
		return err
	}
	if turn >= commentsPerReview {
		err := receive(ctx)
		return message, err
	}

	sleep := func(ctx context.Context) error { return task.Sleep(ctx, fmt.Sprint("nap-", turn), maxWork/4) }
	_, err := task.Race(ctx, receive, sleep)
	return message, err
}

// startReviews leads each review to its end, while brokers and workers are killed.
func (n *tenant) startReviews() {
	for i := range reviewsPerRound {
		r := &review{ending: reviewEndings[i%len(reviewEndings)]}
		n.reviews = append(n.reviews, r)
		id := rand.Text()
		n.senders.Go(func() {
			n.insist(func(ctx context.Context) (err error) {
				r.handle, err = n.shop.review.Submit(ctx, task.None{}, task.WithUnique(id))
				return err
			})
			n.lead(r)
		})
	}
}

func (n *tenant) lead(r *review) {
	for i := range commentsPerReview {
		testkit.Pause(0, 2*maxWork)
		n.insist(func(ctx context.Context) error {
			return r.handle.Send(ctx, "comment", fmt.Sprint(secretPrefix, i), task.MessageID(fmt.Sprint(i)))
		})
	}

	testkit.Pause(0, 2*maxWork)
	n.insist(func(ctx context.Context) error {
		if r.ending != withdrawn {
			return r.handle.Send(ctx, "verdict", r.ending, task.MessageID("verdict"))
		}
		_, err := r.handle.Cancel(ctx)
		return err
	})
}

// awaitReviews requires each to end as it was led, and an approved one to have heard each comment once and in order.
func (n *tenant) awaitReviews() {
	ctx, cancel := context.WithTimeout(n.t.Context(), testkit.Timeout)
	defer cancel()
	n.senders.Wait()

	for _, r := range n.reviews {
		heard, err := r.handle.Result(ctx)
		if r.ending == approved {
			require.NoError(n.t, err)
			require.Equal(n.t, []string{secretPrefix + "0", secretPrefix + "1", secretPrefix + "2"}, heard)
			continue
		}

		status, err := r.handle.Status(ctx)
		require.NoError(n.t, err)
		want := map[string]client.JobState{rejected: client.JobDeadLettered, withdrawn: client.JobCancelled}
		require.Equal(n.t, want[r.ending], status.State)
	}
}

// auditUndos requires each stored step of a review that has not completed to be undone with its value, latest first.
func (n *tenant) auditUndos() {
	journal, err := os.ReadFile(n.journal)
	require.NoError(n.t, err)

	events, values := map[string][]string{}, map[string]string{}
	isApproved := map[string]bool{}
	for line := range strings.Lines(string(journal)) {
		fields := strings.Fields(line)
		event, job, value := fields[0], fields[1], fields[3]
		events[job] = append(events[job], event)
		values[event+job] = value
		isApproved[job] = isApproved[job] || value == "verdict:"+approved
	}

	undone := 0
	for job, happened := range events {
		for _, name := range []string{"reserve", "bill"} {
			switch {
			case isApproved[job]:
				require.NotContains(n.t, happened, "undo-"+name, job)
			case slices.Contains(happened, name):
				require.Equal(n.t, values[name+job], values["undo-"+name+job], "the undo of %s in job %s", name, job)
				undone++
			}
		}
		if slices.Contains(happened, "undo-bill") {
			require.Less(n.t, slices.Index(happened, "undo-bill"), slices.Index(happened, "undo-reserve"), job)
		}
	}
	require.GreaterOrEqual(n.t, undone, 2*len(n.reviews)/len(reviewEndings))
}
