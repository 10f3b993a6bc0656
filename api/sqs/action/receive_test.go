package action_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

// longPoll starts a receive, and returns once it waits. The function returns its results.
func (a *actor) longPoll(input *protocol.ReceiveMessage) func() (any, string) {
	var output any
	var code string
	done := make(chan struct{})
	input.WaitTimeSeconds = new(int64(20))
	go func() {
		defer close(done)
		output, code = a.try(input)
	}()

	require.Eventually(a.t, func() bool { return a.Env.Broker.Parked() == 1 }, time.Minute, time.Millisecond)
	return func() (any, string) {
		<-done
		return output, code
	}
}

func (a *actor) configureSQSGroup(queue string, request broker.ConfigureGroupRequest) {
	a.t.Helper()
	request.Tenant, request.Queue, request.Group = a.caller.Tenant, queue, broker.SQSGroup
	_, err := a.Env.Broker.ConfigureGroup(a.t.Context(), request)
	require.NoError(a.t, err)
}

func TestReceiveParametersHaveRanges(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")
	a.sendAll("q", textMessage("a"), textMessage("b"))
	waiting := receiveOf("q", 1, 1)
	waiting.WaitTimeSeconds = new(int64(21))

	for _, input := range []*protocol.ReceiveMessage{
		receiveOf("q", 0, 1), receiveOf("q", 11, 1), receiveOf("q", 1, -1), receiveOf("q", 1, 43201), waiting,
	} {
		require.Equal(t, "InvalidParameterValue", a.code(input))
	}
	received := a.do(&protocol.ReceiveMessage{Target: on("q")}).(*protocol.Received)
	require.Equal(t, []string{"a"}, messageBodies(received.Messages))
	require.Empty(t, received.Messages[0].Attributes)
}

func TestRedeliveryIgnoresTheQueuesOwnLimits(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.configure("q", map[string]any{"retryLimit": 1, "deliveryLimit": 1})
	a.send("q", textMessage("x"))

	first := a.receiveOne("q", 0)
	for count := 2; count <= 7; count++ {
		m := []*actor{a, b}[count%2].receiveOne("q", 0)
		require.Equal(t, strconv.Itoa(count), m.Attributes["ApproximateReceiveCount"])
		for _, name := range []string{"ApproximateFirstReceiveTimestamp", "SentTimestamp"} {
			require.Equal(t, first.Attributes[name], m.Attributes[name])
		}
	}
	at, err := strconv.ParseInt(first.Attributes["ApproximateFirstReceiveTimestamp"], 10, 64)
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), time.UnixMilli(at), time.Hour)
}

func TestAResponseThatWasNotWrittenDoesNotCount(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.send("q", textMessage("x"))

	result, refusal := a.service.Do(t.Context(), &a.caller, receiveOf("q", 1, 600))
	require.Nil(t, refusal)
	poll := b.longPoll(receiveOf("q", 1, 600))
	result.Done(false)

	output, _ := poll()
	require.Equal(t, "1", output.(*protocol.Received).Messages[0].Attributes["ApproximateReceiveCount"])
}

func TestAReceiveObeysSettingsThatAnotherBrokerChanged(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.send("q", textMessage("x"))
	usual := &protocol.ReceiveMessage{Target: on("q")}
	require.Empty(t, b.hide("q", b.do(usual).(*protocol.Received).Messages[0], 0))

	a.set("q", "VisibilityTimeout", "0")
	require.Len(t, b.do(usual).(*protocol.Received).Messages, 1)
	a.receiveOne("q", 600)
}

func TestALongPollEndsAtADeadlineThatAnotherBrokerSet(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.send("q", textMessage("x"))
	m := a.receiveOne("q", 600)

	poll := b.longPoll(receiveOf("q", 1, 600))
	require.Empty(t, a.hide("q", m, 1))
	output, _ := poll()
	require.Equal(t, []string{"x"}, messageBodies(output.(*protocol.Received).Messages))
}

func TestALongPollEndsWithItsQueue(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	poll := b.longPoll(receiveOf("q", 1, 600))
	a.do(&protocol.DeleteQueue{Target: on("q")})

	_, code := poll()
	require.Equal(t, "QueueDoesNotExist", code)
	require.Equal(t, "QueueDoesNotExist", a.code(&protocol.GetQueueURL{QueueName: "q"}))
}

func TestOnlyAShortPollIsRefusedAtTheInFlightLimit(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")
	a.configureSQSGroup("q", broker.ConfigureGroupRequest{MaxInFlight: new(1)})
	a.sendAll("q", textMessage("a"), textMessage("b"))
	first := a.receiveOne("q", 600)
	require.Equal(t, "OverLimit", a.code(receiveOf("q", 1, 600)))

	poll := a.longPoll(receiveOf("q", 1, 600))
	require.Empty(t, a.remove("q", first))
	output, _ := poll()
	require.Equal(t, []string{"b"}, messageBodies(output.(*protocol.Received).Messages))
}

func TestAGroupInAnotherModeIsExplained(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.configureSQSGroup("q", broker.ConfigureGroupRequest{Delivery: new(broker.PerPartition)})

	message, code := a.try(receiveOf("q", 1, 600))
	require.Equal(t, "UnsupportedOperation", code)
	require.Contains(t, message, "waggle group configure")
}
