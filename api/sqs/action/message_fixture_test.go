package action_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/feature/timer"
	"waggle/internal/testkit/featuretest"
)

// actor calls the action layer of one broker. Unlike an SDK, it can send zeros and invalid input.
type actor struct {
	*featuretest.Plane
	t       *testing.T
	service *action.Service
	caller  action.Caller
}

func newActor(t *testing.T, plane *featuretest.Plane) *actor {
	config := action.Config{Env: plane.Env, Timers: timer.New(plane.Env, 1000), Region: "r"}
	caller := action.Caller{Tenant: broker.DefaultTenant, Subject: "ann", Roles: auth.RoleAdmin}
	return &actor{Plane: plane, t: t, service: action.New(config), caller: caller}
}

// twoActors share a database, but no mesh.
func twoActors(t *testing.T) (a, b *actor) {
	first := featuretest.New(t)
	return newActor(t, first), newActor(t, featuretest.Open(t, first.URL, nil))
}

func on(queue string) protocol.Target { return protocol.Target{QueueURL: "/000000000000/" + queue} }

// try returns the output, or the name of the error.
func (a *actor) try(input any) (output any, code string) {
	result, refusal := a.service.Do(context.Background(), &a.caller, input)
	if refusal != nil {
		return refusal.Message, refusal.Code.Name
	}
	if result.Done != nil {
		result.Done(true)
	}
	return result.Output, ""
}

func (a *actor) code(input any) string {
	_, code := a.try(input)
	return code
}

func (a *actor) do(input any) any {
	a.t.Helper()
	output, code := a.try(input)
	require.Empty(a.t, code, "%v", output)
	return output
}

// attributeMap takes names and values in turn.
func attributeMap(pairs []string) map[string]string {
	attributes := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		attributes[pairs[i]] = pairs[i+1]
	}
	return attributes
}

func (a *actor) create(queue string, pairs ...string) {
	a.t.Helper()
	a.do(&protocol.CreateQueue{QueueName: queue, Attributes: attributeMap(pairs)})
}

func (a *actor) set(queue string, pairs ...string) {
	a.t.Helper()
	a.do(&protocol.SetQueueAttributes{Target: on(queue), Attributes: attributeMap(pairs)})
}

func (a *actor) configure(queue string, options map[string]any) {
	a.t.Helper()
	request := broker.ConfigureRequest{Tenant: a.caller.Tenant, Queue: queue, Options: options}
	_, err := a.Env.Broker.Configure(a.t.Context(), request)
	require.NoError(a.t, err)
}

func textMessage(body string) protocol.Outgoing { return protocol.Outgoing{MessageBody: body} }

func fifoMessage(group, id string) protocol.Outgoing {
	return protocol.Outgoing{MessageBody: group + id, MessageGroupID: group, MessageDeduplicationID: id}
}

func sendOf(queue string, message protocol.Outgoing) *protocol.SendMessage {
	return &protocol.SendMessage{Target: on(queue), Outgoing: message}
}

func batchOf(queue string, messages ...protocol.Outgoing) *protocol.SendMessageBatch {
	batch := &protocol.SendMessageBatch{Target: on(queue)}
	for i, message := range messages {
		batch.Entries = append(batch.Entries, protocol.SendEntry{ID: strconv.Itoa(i), Outgoing: message})
	}
	return batch
}

func (a *actor) send(queue string, message protocol.Outgoing) *protocol.Sent {
	a.t.Helper()
	return a.do(sendOf(queue, message)).(*protocol.Sent)
}

func (a *actor) sendAll(queue string, messages ...protocol.Outgoing) []protocol.SentEntry {
	a.t.Helper()
	sent := a.do(batchOf(queue, messages...)).(*protocol.SentBatch)
	require.Empty(a.t, sent.Failed)
	return sent.Successful
}

func receiveOf(queue string, batch, visibility int64) *protocol.ReceiveMessage {
	return &protocol.ReceiveMessage{
		Target: on(queue), MaxNumberOfMessages: &batch, VisibilityTimeout: &visibility,
		AttributeNames: []string{"All"}, MessageAttributeNames: []string{"All"},
	}
}

// receive takes up to ten messages. With a visibility of 0, their leases have expired when it returns.
func (a *actor) receive(queue string, visibility int64) []protocol.Message {
	a.t.Helper()
	return a.do(receiveOf(queue, 10, visibility)).(*protocol.Received).Messages
}

func (a *actor) receiveOne(queue string, visibility int64) protocol.Message {
	a.t.Helper()
	messages := a.receive(queue, visibility)
	require.Len(a.t, messages, 1)
	return messages[0]
}

func (a *actor) remove(queue string, m protocol.Message) string {
	return a.code(&protocol.DeleteMessage{Target: on(queue), ReceiptHandle: m.ReceiptHandle})
}

func (a *actor) hide(queue string, m protocol.Message, seconds int64) string {
	input := &protocol.ChangeMessageVisibility{Target: on(queue), ReceiptHandle: m.ReceiptHandle}
	input.VisibilityTimeout = &seconds
	return a.code(input)
}

func messageBodies(messages []protocol.Message) []string {
	var bodies []string
	for _, m := range messages {
		bodies = append(bodies, m.Body)
	}
	return bodies
}
