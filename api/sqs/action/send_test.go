package action_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

func withAttribute(name, dataType, value string) protocol.Outgoing {
	attributes := map[string]protocol.AttributeValue{name: {DataType: dataType, StringValue: value}}
	return protocol.Outgoing{MessageBody: "x", MessageAttributes: attributes}
}

func withAttributeCount(count int) protocol.Outgoing {
	message := withAttribute("a0", "String", "v")
	for i := range count {
		message.MessageAttributes["a"+strconv.Itoa(i)] = message.MessageAttributes["a0"]
	}
	return message
}

func withSystemAttribute(name, value string) protocol.Outgoing {
	attributes := withAttribute(name, "String", value).MessageAttributes
	return protocol.Outgoing{MessageBody: "x", MessageSystemAttributes: attributes}
}

func TestInvalidMessagesAreRefusedAndNotStored(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")
	a.create("q.fifo", "FifoQueue", "true")
	long := func(bytes int) string { return strings.Repeat("a", bytes) }
	delayedFIFO := fifoMessage("g", "1")
	delayedFIFO.DelaySeconds = new(int64(1))

	for code, messages := range map[string][]protocol.Outgoing{
		"MissingParameter": {{}},
		"InvalidMessageContents": {
			textMessage("\x00"), textMessage("\uffff"), textMessage("\xed\xa0\x80"),
			withAttribute("a", "String", "\x1b"),
		},
		"InvalidParameterValue": {
			textMessage(long(1<<20 + 1)), withAttribute("a", "String", long(1<<20-7)), withAttributeCount(11),
			{MessageBody: "x", DelaySeconds: new(int64(901))},
			{MessageBody: "x", DelaySeconds: new(int64(-1))},
			{MessageBody: "x", MessageDeduplicationID: "1"},
			{MessageBody: "x", MessageGroupID: "a b"},
			{MessageBody: "x", MessageGroupID: long(129)},
			withAttribute("aws.x", "String", "v"), withAttribute("a..b", "String", "v"),
			withAttribute(long(257), "String", "v"), withAttribute("a", "String."+long(250), "v"),
			withAttribute("a", "Text", "v"), withAttribute("a", "String", ""), withAttribute("a", "Binary", "v"),
			withAttribute("a", "Number", "one"),
			withSystemAttribute("SenderId", "v"), withSystemAttribute("AWSTraceHeader", long(4097)),
		},
	} {
		for i, message := range messages {
			require.Equal(t, code, a.code(sendOf("q", message)), "message %d", i)
		}
	}
	require.Equal(t, "MissingParameter", a.code(sendOf("q.fifo", fifoMessage("", "1"))))
	for _, message := range []protocol.Outgoing{fifoMessage("g", ""), fifoMessage("g", "a b"), delayedFIFO} {
		require.Equal(t, "InvalidParameterValue", a.code(sendOf("q.fifo", message)))
	}
	require.Empty(t, a.Consume(t, a.caller.Tenant, "q"))
	require.Empty(t, a.receive("q.fifo", 30))

	for _, largest := range []protocol.Outgoing{
		textMessage(long(1 << 20)), withAttribute("a", "String", long(1<<20-8)), withAttributeCount(10),
	} {
		a.send("q", largest)
		received := a.receiveOne("q", 30)
		require.True(t, largest.MessageBody == received.Body)
		require.Len(t, received.MessageAttributes, len(largest.MessageAttributes))
	}
}

func TestBatchesAreRefusedWholeOrByEntry(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")
	half := textMessage(strings.Repeat("a", 1<<19))
	withIDs := func(ids ...string) *protocol.SendMessageBatch {
		batch := batchOf("q", slices.Repeat([]protocol.Outgoing{textMessage("x")}, len(ids))...)
		for i, id := range ids {
			batch.Entries[i].ID = id
		}
		return batch
	}

	require.Equal(t, "EmptyBatchRequest", a.code(batchOf("q")))
	require.Equal(t, "TooManyEntriesInBatchRequest", a.code(withIDs(strings.Split("abcdefghijk", "")...)))
	require.Equal(t, "BatchRequestTooLong", a.code(batchOf("q", half, half, textMessage("x"))))
	require.Equal(t, "BatchEntryIdsNotDistinct", a.code(withIDs("a", "b", "a")))
	require.Equal(t, "InvalidBatchEntryId", a.code(withIDs("a", "<")))
	require.Equal(t, "InvalidBatchEntryId", a.code(withIDs(strings.Repeat("a", 81))))
	require.Equal(t, "QueueDoesNotExist", a.code(batchOf("other", textMessage("x"))))
	require.Equal(t, "EmptyBatchRequest", a.code(&protocol.DeleteMessageBatch{Target: on("q")}))
	require.Empty(t, a.receive("q", 30))

	sent := a.do(batchOf("q", textMessage("a"), textMessage("\x00"), textMessage("c"))).(*protocol.SentBatch)
	require.Len(t, sent.Successful, 2)
	require.Len(t, sent.Failed, 1)
	require.Equal(t, "1", sent.Failed[0].ID)
	require.Equal(t, "InvalidMessageContents", sent.Failed[0].Code)
	require.True(t, sent.Failed[0].SenderFault)
	require.Equal(t, []string{"a", "c"}, messageBodies(a.receive("q", 30)))
}

func TestStandardSendsTakeTurnsOverTheNumberedPartitions(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.configure("q", map[string]any{"keyPartitions": 3})
	for range 6 {
		a.sendAll("q", textMessage("1"), textMessage("2"))
	}

	answer, err := a.Env.Broker.Pop(t.Context(), broker.PopRequest{Tenant: a.caller.Tenant, Queue: "q", Batch: 100})
	require.NoError(t, err)
	defer answer.Release()
	counts := map[string]int{}
	for _, part := range answer.Parts {
		counts[part.Partition] = len(part.Messages)
	}
	require.Equal(t, map[string]int{"0": 4, "1": 4, "2": 4}, counts)
}

func TestMessageActionsNeverCreateAQueue(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	for name, input := range map[string]any{
		"send":        sendOf("send", textMessage("1")),
		"text":        sendOf("text", textMessage("text")),
		"unique.fifo": sendOf("unique.fifo", fifoMessage("g", "1")),
		"receive":     receiveOf("receive", 1, 30),
	} {
		a.configure(name, nil)
		for range 16 { // until every partition is cached
			b.do(input)
		}
		a.do(&protocol.DeleteQueue{Target: on(name)})

		require.Equal(t, "QueueDoesNotExist", b.code(input), name)
		require.Equal(t, "QueueDoesNotExist", a.code(&protocol.GetQueueURL{QueueName: name}), name)
	}
}

func TestASendObeysSettingsThatAnotherBrokerChanged(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.configure("q", map[string]any{"keyPartitions": 1})
	large := textMessage(strings.Repeat("1", 2000))
	b.send("q", large)

	a.set("q", "MaximumMessageSize", "1024")
	require.Equal(t, "InvalidParameterValue", b.code(sendOf("q", large)))
	a.set("q", "MaximumMessageSize", "2000")
	b.send("q", large)
	require.Len(t, a.receive("q", 30), 2)
}

func TestASendToAStoppedBrokerCanBeRetried(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	a := newActor(t, plane)
	a.create("q")
	a.send("q", textMessage("1"))
	plane.Env.Broker.Close()

	require.Equal(t, "ServiceUnavailable", a.code(sendOf("q", textMessage("2"))))
	require.Equal(t, "ServiceUnavailable", a.code(batchOf("q", textMessage("2"), textMessage(""))),
		"SDKs retry requests, but not entries")
}

func TestAttributesAreSelectedByName(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")
	message := withSystemAttribute("AWSTraceHeader", "Root=1")
	message.MessageGroupID = "tenant-1"
	message.MessageAttributes = map[string]protocol.AttributeValue{
		"app.a": {DataType: "Number.int", StringValue: "007"},
		"app.b": {DataType: "Binary", BinaryValue: []byte{0, 255}},
		"other": {DataType: "String", StringValue: "v"},
	}
	sent := a.send("q", message)

	all := a.receiveOne("q", 0)
	require.Equal(t, message.MessageAttributes, all.MessageAttributes)
	require.Equal(t, sent.MD5OfMessageAttributes, all.MD5OfMessageAttributes)
	require.Equal(t, "Root=1", all.Attributes["AWSTraceHeader"])
	require.Equal(t, "tenant-1", all.Attributes["MessageGroupId"])
	require.Equal(t, "ann", all.Attributes["SenderId"])
	require.NotContains(t, all.Attributes, "SequenceNumber")

	for pattern, want := range map[string][]string{
		"app.*": {"app.a", "app.b"}, "other": {"other"}, "app": nil, ".*": {"app.a", "app.b", "other"},
	} {
		input := receiveOf("q", 1, 0)
		input.MessageAttributeNames, input.AttributeNames = []string{pattern}, nil
		input.MessageSystemAttributeNames = []string{"SenderId"}
		received := a.do(input).(*protocol.Received).Messages[0]

		require.Equal(t, want, slices.Sorted(maps.Keys(received.MessageAttributes)), pattern)
		require.Equal(t, want == nil, received.MD5OfMessageAttributes == "")
		require.Equal(t, len(want) == 3, received.MD5OfMessageAttributes == sent.MD5OfMessageAttributes)
		require.Equal(t, map[string]string{"SenderId": "ann"}, received.Attributes)
	}
}
