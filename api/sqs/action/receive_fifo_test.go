package action_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// sendInTurns sends one message to each group, and does so for each number in [from, to). A body is "GROUP NUMBER".
func (q sdkQueue) sendInTurns(groups []string, from, to int) {
	q.t.Helper()
	var entries []types.SendMessageBatchRequestEntry
	for number := from; number < to; number++ {
		for _, group := range groups {
			entries = append(entries, types.SendMessageBatchRequestEntry{
				Id: new(fmt.Sprint(len(entries))), MessageGroupId: &group,
				MessageBody: new(fmt.Sprint(group, " ", number)),
			})
		}
	}

	for batch := range slices.Chunk(entries, 10) {
		input := &sdk.SendMessageBatchInput{QueueUrl: q.url, Entries: batch}
		sent, err := q.client.SendMessageBatch(q.t.Context(), input)
		require.NoError(q.t, err)
		require.Empty(q.t, sent.Failed)
	}
}

// runOf returns the bodies that sendInTurns gives one group.
func runOf(group string, from, to int) []string {
	var bodies []string
	for number := from; number < to; number++ {
		bodies = append(bodies, fmt.Sprint(group, " ", number))
	}
	return bodies
}

// requireWholeGroups requires that each response has the first ten messages of one group, and no group is missing.
func requireWholeGroups(t *testing.T, groups []string, responses [][]types.Message) {
	t.Helper()
	var served []string
	for i, messages := range responses {
		require.NotEmpty(t, messages, "receive %d got no work", i)
		group, _, _ := strings.Cut(aws.ToString(messages[0].Body), " ")
		require.Equal(t, runOf(group, 0, 10), bodiesOf(messages))
		served = append(served, group)
	}
	require.ElementsMatch(t, groups, served)
}

// createNarrow creates a FIFO queue whose groups all share one partition.
func (r *queueRig) createNarrow(name string) (first, second sdkQueue) {
	r.t.Helper()
	first, second = r.createFIFO(name, "messageGroup", "")
	r.configure(name, map[string]any{"keyPartitions": 1})
	return first, second
}

func TestAFIFOReceiveIsFilledFromOneGroup(t *testing.T) {
	t.Parallel()
	rig := newQueueRig(t)
	groups := make([]string, 64)
	for i := range groups {
		groups[i] = fmt.Sprint("group-", i)
	}

	t.Run("64 groups give work to 64 receives", func(t *testing.T) {
		first, second := rig.in(t).createFIFO("short.fifo", "messageGroup", "")
		first.sendInTurns(groups, 0, 10)

		var responses [][]types.Message
		for range len(groups) / 2 {
			responses = append(responses, first.receive(10), second.receive(10))
		}
		requireWholeGroups(t, groups, responses)
		second.expect()
	})

	t.Run("concurrent long polls on both brokers after a delay", func(t *testing.T) {
		first, second := rig.in(t).createNarrow("long.fifo")
		rig.in(t).set("long.fifo", textMap{"DelaySeconds": "900"})
		first.sendInTurns(groups[:8], 0, 10)
		first.expect()
		rig.in(t).set("long.fifo", textMap{"DelaySeconds": "0"})

		responses := make([][]types.Message, 8)
		var polls errgroup.Group
		for i := range responses {
			q := []sdkQueue{first, second}[i%2]
			polls.Go(func() error {
				out, err := q.client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{
					QueueUrl: q.url, MaxNumberOfMessages: 10, VisibilityTimeout: 3600, WaitTimeSeconds: 20,
					ReceiveRequestAttemptId: new(fmt.Sprint("attempt-", i)),
				})
				if err == nil {
					responses[i] = out.Messages
				}
				return err
			})
		}
		require.NoError(t, polls.Wait())
		requireWholeGroups(t, groups[:8], responses)
	})

	t.Run("groups are larger and smaller than the batch", func(t *testing.T) {
		first, second := rig.in(t).createNarrow("sizes.fifo")
		first.sendInTurns([]string{"a", "b", "c"}, 0, 6)
		first.sendInTurns([]string{"a"}, 6, 12)

		held := first.expect(runOf("a", 0, 10)...)
		require.ElementsMatch(t, slices.Concat(runOf("b", 0, 6), runOf("c", 0, 4)), bodiesOf(second.receive(10)))
		first.expect()

		second.remove(held...)
		second.expect(runOf("a", 10, 12)...)
	})

	t.Run("a redelivery is filled with unread messages", func(t *testing.T) {
		first, second := rig.in(t).createNarrow("again.fifo")
		first.sendInTurns([]string{"a", "b"}, 0, 1)
		first.release(first.expect("a 0", "b 0")...)
		first.sendInTurns([]string{"a", "b"}, 1, 10)

		second.expect(runOf("a", 0, 10)...)
		first.expect(runOf("b", 0, 10)...)
	})
}
