package action_test

import (
	"strconv"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
)

// deadLetter fails the queue's only message, and receives it from the dead-letter queue.
func deadLetter(source, target sdkQueue, body string) types.Message {
	source.t.Helper()
	source.release(source.expect(body)...)
	source.expect()
	return target.expect(body)[0]
}

// sendBack redrives a dead letter as applications do, and returns its new ID.
func sendBack(letter types.Message, from, to sdkQueue) string {
	to.t.Helper()
	id := to.send(letter.Attributes["MessageGroupId"], letter.Attributes["MessageDeduplicationId"], *letter.Body)
	from.remove(letter)
	return id
}

func TestADeadLetterCanBeSentBack(t *testing.T) {
	t.Parallel()
	rig := newQueueRig(t)
	for _, scope := range deduplicationScopes {
		t.Run(scope+", twice around", func(t *testing.T) {
			r := rig.in(t)
			_, dead := r.createFIFO(scope+"-dead.fifo", scope, "")
			a, b := r.createFIFO(scope+".fifo", scope, scope+"-dead.fifo")

			for _, deduplicationID := range []string{"1", ""} {
				id := a.send("g", deduplicationID, "x")
				for range 2 {
					letter := deadLetter(a, dead, "x")
					require.Equal(t, id, letter.Attributes["MessageDeduplicationId"])
					id = sendBack(letter, dead, b)
					require.Equal(t, id, sendBack(letter, dead, a), "a retry is still a duplicate")
				}
				a.remove(a.expect("x")...)
			}
		})

		t.Run(scope+", through two dead-letter queues", func(t *testing.T) {
			r := rig.in(t)
			last, _ := r.createFIFO(scope+"-3.fifo", scope, "")
			middle, _ := r.createFIFO(scope+"-2.fifo", scope, scope+"-3.fifo")
			first, _ := r.createFIFO(scope+"-1.fifo", scope, scope+"-2.fifo")

			first.send("g", "1", "x")
			middle.release(deadLetter(first, middle, "x"))
			middle.expect()
			sendBack(last.expect("x")[0], last, middle)
			middle.remove(middle.expect("x")...)

			middle.send("g", "1", "independent")
			middle.expect("independent")
		})
	}

	t.Run("as 0.4.0 stored it", func(t *testing.T) {
		r := rig.in(t)
		dead, _ := r.createFIFO("old-dead.fifo", "queue", "")
		source, _ := r.createFIFO("old.fifo", "queue", "")
		source.send("g", "1", "x")
		source.remove(source.expect("x")...)

		metadata := segment.Metadata(nil).WithKey([]byte("g"))
		item := broker.PushItem{
			Queue: "old-dead.fifo", ByKey: true, Payload: []byte("7"), TransactionID: "g 1", HasTransactionID: true,
			Metadata: metadata.WithAttributes(segment.Attributes{DeadLetterSource: "old.fifo"}),
		}
		pushed := r.first.Env.Broker.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})
		require.Equal(t, broker.Queued, pushed[0].Status)

		sendBack(dead.expect("7")[0], dead, source)
		source.expect("7")
	})
}

func (r *queueRig) seek(request broker.SeekRequest) {
	r.t.Helper()
	request.Tenant = broker.DefaultTenant
	_, err := r.first.Env.Broker.Seek(r.t.Context(), request)
	require.NoError(r.t, err)
}

// purges are the ways to discard all messages of a queue, through the first broker.
var purges = map[string]func(r *queueRig, name, scope string){
	"PurgeQueue": func(r *queueRig, name, _ string) { require.NoError(r.t, r.tryPurge(name)) },
	"HTTP": func(r *queueRig, name, _ string) {
		_, err := r.first.Env.Broker.PurgeQueue(r.t.Context(), broker.DefaultTenant, name)
		require.NoError(r.t, err)
	},
	"seek-to-end": func(r *queueRig, name, _ string) {
		r.seek(broker.SeekRequest{Queue: name, Group: broker.SQSGroup, ToEnd: true})
	},
	"seek-to-time": func(r *queueRig, name, _ string) {
		r.seek(broker.SeekRequest{Queue: name, Group: broker.SQSGroup, At: time.Now().Add(time.Hour)})
	},
	"recreation": func(r *queueRig, name, scope string) {
		require.NoError(r.t, r.tryDelete(name))
		r.createFIFO(name, scope, "")
	},
}

func TestAPurgeEndsDeduplication(t *testing.T) {
	t.Parallel()
	rig := newQueueRig(t)
	for route, purge := range purges {
		for _, scope := range deduplicationScopes {
			t.Run(route+", "+scope, func(t *testing.T) {
				r := rig.in(t)
				name := route + "-" + scope + ".fifo"
				a, b := r.createFIFO(name, scope, "")
				r.configure(name, map[string]any{"keyPartitions": 1})

				// The second broker has cached the first message, and has not seen the others.
				b.send("g", "cached", "old")
				a.send("g", "unseen", "old")
				a.send("g", "", "content")
				purge(r, name, scope)

				ids := []string{b.send("g", "unseen", "1"), b.send("g", "cached", "2"), a.send("g", "", "content")}
				again := []string{a.send("g", "unseen", "3"), a.send("g", "cached", "4"), b.send("g", "", "content")}
				require.Equal(t, ids, again, "the new messages are deduplicated")
				a.expect("1", "2", "content")
			})
		}
	}
}

func TestAPurgeEndsDeduplicationAcrossGroupsAndInBatches(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	a, b := r.createFIFO("q.fifo", "queue", "")
	sendBatch := func(group string) {
		input := &sdk.SendMessageBatchInput{QueueUrl: b.url}
		for i := range 3 {
			entry := types.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), MessageGroupId: &group}
			entry.MessageBody = entry.Id
			input.Entries = append(input.Entries, entry)
		}
		out, err := b.client.SendMessageBatch(t.Context(), input)
		require.NoError(t, err)
		require.Empty(t, out.Failed)
	}

	sendBatch("first")
	r.set("q.fifo", textMap{"DelaySeconds": "900"})
	r.requireCounts("q.fifo", 0, 0, 3)
	require.NoError(t, r.tryPurge("q.fifo"))
	r.set("q.fifo", textMap{"DelaySeconds": "0"})

	sendBatch("second")
	sendBatch("third")
	a.expect("0", "1", "2")
}

func TestDeduplicationOutlastsEverythingButAPurge(t *testing.T) {
	t.Parallel()
	rig := newQueueRig(t)
	for _, scope := range deduplicationScopes {
		t.Run(scope, func(t *testing.T) {
			r := rig.in(t)
			name := scope + ".fifo"
			a, b := r.createFIFO(name, scope, "")
			a.send("g", "purged", "old")
			require.NoError(t, r.tryPurge(name))
			id := a.send("g", "1", "x")
			a.remove(a.expect("x")...)

			other := r.otherTenant()
			stranger, _ := other.createFIFO(name, scope, "")
			stranger.send("g", "1", "x")
			require.NoError(t, other.tryPurge(name))
			r.seek(broker.SeekRequest{Queue: name, Group: "audit", ToEnd: true})
			r.seek(broker.SeekRequest{Queue: name, Group: broker.SQSGroup, Offset: new(int64(0))})
			r.seek(broker.SeekRequest{Queue: name, Group: broker.SQSGroup, At: time.Now().Add(-time.Hour)})
			require.Equal(t, id, b.send("g", "1", "x"))

			b.send("g", "purged", "new")
			a.expect("old", "x", "new")
		})
	}

	t.Run("an HTTP push keeps its window", func(t *testing.T) {
		r := rig.in(t)
		r.create("http.fifo")
		item := broker.PushItem{Queue: "http.fifo", Partition: "0", Payload: []byte("1")}
		item.TransactionID, item.HasTransactionID = "1", true
		push := func() broker.PushResult {
			return r.first.Env.Broker.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})[0]
		}

		require.Equal(t, broker.Queued, push().Status)
		purges["HTTP"](r, "http.fifo", "")
		require.Equal(t, broker.Duplicate, push().Status)
	})
}

func TestEmptyingOnePartitionKeepsDeduplication(t *testing.T) {
	t.Parallel()
	rig := newQueueRig(t)
	seek := func(r *queueRig, name string, request broker.SeekRequest) {
		request.Queue, request.Group, request.Partition = name, broker.SQSGroup, new("0")
		r.seek(request)
	}
	routes := map[string]func(r *queueRig, name string){
		"seek-to-end": func(r *queueRig, name string) { seek(r, name, broker.SeekRequest{ToEnd: true}) },
		"seek-to-time": func(r *queueRig, name string) {
			seek(r, name, broker.SeekRequest{At: time.Now().Add(time.Hour)})
		},
		"DeleteRecords": func(r *queueRig, name string) {
			at := broker.TopicPartition{Topic: name}
			_, err := r.first.Env.Broker.DeleteRecords(r.t.Context(), broker.DefaultTenant, at, broker.EndOfLog)
			require.NoError(r.t, err)
		},
	}

	for route, empty := range routes {
		for _, scope := range deduplicationScopes {
			t.Run(route+", "+scope, func(t *testing.T) {
				r := rig.in(t)
				name := route + "-" + scope + ".fifo"
				a, b := r.createFIFO(name, scope, "")
				r.push(name, "0", 1)
				id := a.send("g", "1", "x")

				for range 2 { // the second time, the partition is already empty
					empty(r, name)
					require.Equal(t, id, b.send("g", "1", "x"))
				}
				a.expect("x")
			})
		}
	}
}
