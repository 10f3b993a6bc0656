package inprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/api"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/client"
	"waggle/fault"
	"waggle/feature/pushitem"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/objectread"
)

// longWait is the timeout of a pop that its worker can end. It outlasts the broker's periodic poll, which covers all
// queues at once; a shorter pop asks for a poll of its own. An idle worker learns of a new filter within this time.
const longWait = 2 * time.Second

// Direct implements client.Direct for one tenant.
type Direct struct {
	Broker api.DataPlane
	Tenant uuid.UUID
	// MaxBytes limits the payloads of one push.
	MaxBytes int64
	// Stopped returns an error once the broker has stopped.
	Stopped func() error
}

// failure returns the error that the HTTP client would.
func failure(operation string, status int, err error) error {
	e := &client.Error{Method: operation, URL: "embedded", Status: status, Message: err.Error()}
	if status == http.StatusInternalServerError {
		e.Reason = broker.CauseOf(err).Reason
	}
	if objectread.IsReason(e.Reason) {
		e.Status = http.StatusServiceUnavailable
		e.Code = e.Reason
		e.Detail = broker.CauseOf(err).Detail
		e.Message = e.Detail
	}
	return e
}

// Push implements client.Direct.
func (d Direct) Push(ctx context.Context, items []client.Item, withIDs bool) ([]client.PushResult, error) {
	size := int64(0)
	for i := range items {
		size += int64(len(items[i].Payload) + len(items[i].Bytes) + items[i].Wire.Size())
	}
	if size > d.MaxBytes {
		return nil, failure("push", http.StatusRequestEntityTooLarge, fmt.Errorf("the payloads exceed %d bytes; split the push or raise MaxBodyBytes", d.MaxBytes))
	}
	converted, err := pushitem.Convert(items)
	if err != nil {
		return nil, failure("push", http.StatusBadRequest, err)
	}
	if err := cmp.Or(d.Stopped(), ctx.Err()); err != nil {
		return nil, err
	}
	results := make([]client.PushResult, len(items))
	for i, r := range d.Broker.Push(ctx, d.Tenant, "", converted) {
		results[i] = client.PushResult{Index: i, TransactionID: r.TransactionID, Queue: items[i].Queue, Status: client.PushStatus(r.Status), Reason: r.Reason, Cause: r.Cause}
		if withIDs {
			results[i].MessageID = r.MessageID.String()
		}
		if at, _ := wireid.ParseMessage(r.MessageID); r.Status == broker.Queued || r.Status == broker.Duplicate {
			results[i].Offset = at.Offset
		}
	}
	return results, nil
}

func seconds(d time.Duration) int {
	if d <= 0 {
		return 0
	}
	return int(min(max(d/time.Second, 1), math.MaxInt32))
}

// Pop implements client.Direct.
func (d Direct) Pop(ctx context.Context, r client.PopRequest) (*client.PopAnswer, error) {
	request := broker.PopRequest{
		Tenant: d.Tenant, Queue: r.Queue, Partition: r.Partition, Pinned: r.Partition != "", Batch: cmp.Or(r.Batch, 200), BatchDefault: r.Batch == 0,
		Partitions: cmp.Or(r.Partitions, 1), PartitionsDefault: r.Partitions == 0, Autopilot: r.Autopilot, Wait: r.Wait, Timeout: r.Timeout, AutoAck: r.AutoAck,
		LeaseSeconds: seconds(r.Lease), SubscriptionMode: r.Mode, SubscriptionFrom: r.From, Consumer: broker.Consumer{Address: "in process"},
		MaxBytes: r.MaxBytes, Delivery: broker.Delivery(r.Delivery), PerKey: r.PerKey,
	}
	if r.Group != broker.QueueMode {
		request.Group = r.Group
	}
	if r.Wait && longpoll.Ended(ctx) != nil {
		request.Timeout = max(request.Timeout, longWait)
	}
	if r.Conflation {
		request.Conflation = &r.Conflation
	}
	if r.TaskDigests != "" {
		tasks, err := taskinfo.ParseSet(r.TaskDigests)
		if err != nil {
			return nil, failure("pop", http.StatusBadRequest, fmt.Errorf("taskDigests %w", err))
		}
		request.Tasks = string(tasks)
	}
	if err := api.CheckPop(&request); err != nil {
		return nil, failure("pop", http.StatusBadRequest, err)
	}
	if err := d.Stopped(); err != nil {
		return nil, err
	}
	answer, err := d.Broker.Pop(ctx, request)
	filterhint.Report(ctx, d.Broker.FilterVersion(&request))
	if answer != nil {
		defer answer.Release()
	}
	switch {
	case answer != nil && len(answer.Parts) > 0:
		return convertAnswer(answer), nil
	case err == nil || ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return nil, popFailure(err)
}

// popFailure returns the error that the HTTP client would.
func popFailure(err error) error {
	conflict := &client.Error{Method: "pop", URL: "embedded", Status: http.StatusConflict, Message: err.Error()}
	switch {
	case errors.As(err, new(*broker.DeliveryMismatchError)):
		conflict.Code = "delivery_mismatch"
	case broker.CauseOf(err).Reason == fault.MigrationRequired:
		conflict.Code, conflict.Reason = fault.MigrationRequired, fault.MigrationRequired
	default:
		return failure("pop", http.StatusInternalServerError, err)
	}
	return conflict
}

func textOf(id uuid.UUID) string {
	if id == uuid.Nil {
		return ""
	}
	return id.String()
}

// convertAnswer copies the payloads and strings. The broker shares them with other groups, and each would keep its
// whole segment in memory.
func convertAnswer(answer *broker.PopAnswer) *client.PopAnswer {
	count, size := 0, 0
	for _, part := range answer.Parts {
		for i := range part.Messages {
			count, size = count+1, size+len(part.Messages[i].Payload)
		}
	}
	first, payloads := &answer.Parts[0], make([]byte, 0, size)
	got := &client.PopAnswer{
		Queue: first.Queue, Partition: first.Partition, PartitionID: first.PartitionID.String(), LeaseID: textOf(answer.Lease),
		Group: cmp.Or(answer.Group, broker.QueueMode), PartitionsClaimed: len(answer.Parts), Messages: make([]client.Message, 0, count), Compact: true,
		Delivery: client.DeliveryMode(answer.Delivery),
	}
	for _, part := range answer.Parts {
		partitionID := part.PartitionID.String()
		for i := range part.Messages {
			m, start := &part.Messages[i], len(payloads)
			payloads = append(payloads, m.Payload...)
			key, _ := m.Metadata.Key()
			got.Messages = append(got.Messages, client.Message{
				ID: m.ID.String(), TransactionID: strings.Clone(m.TransactionID), TraceID: textOf(m.TraceID),
				Data: slices.Clip(payloads[start:]), ProducerSub: strings.Clone(m.ProducerSub),
				CreatedAt: m.CreatedAt, PartitionID: partitionID, Partition: part.Partition, LeaseID: got.LeaseID, Group: got.Group,
				DeliveryAttempt: part.AttemptOf(i), Key: string(key), Headers: headersOf(m.Metadata), SchemaVersion: m.Metadata.SchemaVersion(),
				UncountedAttempts: part.Uncounted[i],
			})
			setWire(&got.Messages[len(got.Messages)-1], m.Metadata, answer.Delivery)
			if part.Offsets != nil {
				got.Messages[len(got.Messages)-1].Offset = part.Offsets[i]
			}
		}
	}
	return got
}

// setWire moves a payload that is not JSON from Data to Raw. The client derives Data from that if it is wanted.
func setWire(m *client.Message, metadata segment.Metadata, delivery broker.Delivery) {
	m.Wire = pushitem.ClientWire(metadata)
	if m.Wire == nil && delivery == broker.PerKey && pushitem.HasEmptyKey(metadata) {
		m.Wire = &client.Wire{Key: []byte{}}
	}

	switch {
	case m.Wire == nil || m.Wire.Encoding == "":
	case m.Wire.Encoding == client.EncodingNull:
		m.Data = []byte("null")
	default:
		m.Data, m.Raw = nil, m.Data
	}
}

func headersOf(metadata segment.Metadata) (headers map[string]string) {
	for name, value := range metadata.Headers() {
		if headers == nil {
			headers = map[string]string{}
		}
		headers[string(name)] = string(value)
	}
	return headers
}

var ackStatuses = map[client.AckStatus]broker.AckStatus{
	"": broker.AckCompleted, client.Completed: broker.AckCompleted, client.AckFailed: broker.AckFailed, client.Retry: broker.AckRetry, client.DeadLetter: broker.AckDLQ,
}

// Ack implements client.Direct.
func (d Direct) Ack(ctx context.Context, group string, acks []client.Ack) ([]client.AckResult, error) {
	items := make([]broker.AckItem, len(acks))
	for i, a := range acks {
		status, known := ackStatuses[a.Status]
		if !known {
			return nil, failure("ack", http.StatusBadRequest, fmt.Errorf("status %q must be completed, failed, retry or dlq", a.Status))
		}
		items[i] = broker.AckItem{TransactionID: a.TransactionID, PartitionID: a.PartitionID, Status: status, Lease: a.LeaseID, Error: a.Error, Sequential: a.Sequential}
		if a.Offset != nil && *a.Offset < 0 {
			return nil, failure("ack", http.StatusBadRequest, errors.New("offset must be an integer of 0 or more"))
		}
		result, err := convertResult(a.Result)
		if err != nil {
			return nil, failure("ack", http.StatusBadRequest, err)
		}
		items[i].Result = result
		items[i].Offset = a.Offset
		items[i].PreferQueueBackoff = a.PreferQueueBackoff
		items[i].RetryLimit = a.RetryLimit
		if a.DelayMs != nil {
			items[i].Delay = new(time.Duration(*a.DelayMs) * time.Millisecond)
		}
	}
	if err := d.Stopped(); err != nil {
		return nil, err
	}
	if err := d.admitResults(ctx, items); err != nil {
		return nil, err
	}
	results := make([]client.AckResult, len(acks))
	for i, r := range d.Broker.Ack(ctx, d.Tenant, cmp.Or(group, broker.QueueMode), items) {
		results[i] = client.AckResult{
			Index: i, TransactionID: acks[i].TransactionID, Success: r.Success, Error: r.Error, LeaseReleased: r.LeaseReleased, DLQ: r.DLQ, Noop: r.Noop,
			Reason: r.Cause.Reason, Detail: r.Cause.Detail,
			ResultDropped: items[i].Result != "" && r.Success && !r.Noop && !r.ResultStored,
		}
	}
	return results, nil
}

// Extend implements client.Direct.
func (d Direct) Extend(ctx context.Context, lease string, by time.Duration) (client.Extension, error) {
	r, _, err := d.Broker.ExtendJobs(ctx, d.Tenant, lease, max(seconds(by), 1), nil)
	if err != nil {
		return client.Extension{}, failure("extend", http.StatusInternalServerError, err)
	}
	return extensionOf(lease, r), nil
}

func extensionOf(lease string, r broker.ExtendResult) client.Extension {
	return client.Extension{LeaseID: lease, Success: r.Renewed > 0, Renewed: r.Renewed, ExpiresAt: r.ExpiresAt}
}
