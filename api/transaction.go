package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/pushitem"
	"waggle/feature/receipt"
	"waggle/internal/domain/grant"
)

// maxOperations bounds the push items and acks of one transaction.
const maxOperations = 10_000

const reasonBadRequest = "bad_request"

// transaction is POST /api/v1/transaction. A rollback is an answer of status 200 like a commit.
func (s *pushHandlers) transaction(x *web.Exchange) {
	call := newCallID()
	b := x.ReadBody()
	if b == nil {
		return
	}
	// Payloads are cut from the body, so it is kept until they are stored.
	defer b.Release()
	if err := jsonwire.Check(b.Data); err != nil {
		x.Fail(http.StatusBadRequest, badBody(err).Error(), "")
		return
	}
	body, _ := objectOf(b.Data)
	t, err := readTransaction(x, body)
	if errors.As(err, new(*feature.Error)) {
		failRiders(x, call, riders{}, err)
		return
	}
	if err != nil {
		answerRollback(x, http.StatusBadRequest, call, &broker.Rollback{Reason: reasonBadRequest, Text: err.Error()})
		return
	}
	err = s.admitOperations(x.Context(), t.Operations)
	if errors.Is(err, ErrLargeResult) {
		answerRollback(x, http.StatusBadRequest, call, &broker.Rollback{Reason: reasonBadRequest, Text: err.Error()})
		return
	}
	if err != nil {
		x.FailBroker("transaction failed", err)
		return
	}
	wanted, err := receiptOf(x)
	if err != nil {
		answerRollback(x, http.StatusBadRequest, call, &broker.Rollback{Reason: reasonBadRequest, Text: err.Error()})
		return
	}
	for _, operation := range t.Operations {
		if operation.Push != nil && !x.May(grant.ToProduce(operation.Push.Queue)) {
			return
		}
	}
	t.Tenant, t.ProducerSub = x.Tenant, x.ProducerSub
	riders, err := s.readRiders(x, body, &t.Transaction)
	if err != nil {
		failRiders(x, call, riders, err)
		return
	}
	if wanted != nil && (len(t.Operations) > 0 || riders.write()) {
		t.seal = func(results []operationResult) receipt.Sealed {
			return wanted.Seal(appendCommit(nil, call, t.Operations, results, riders))
		}
	}

	results, err := s.transact(x, &t)
	var rollback *broker.Rollback
	switch {
	case errors.Is(err, receipt.ErrUsed), dependsOnState(err) && s.receipts.IsUsed(x.Context(), wanted):
		x.FailServer("request ID already used", usedID)
	case riders.rolledBack(err):
		failRiders(x, call, riders, riders.refusal())
	case errors.As(err, &rollback):
		answerRollback(x, http.StatusOK, call, rollback)
	case err != nil && len(t.delayed.pushes) > 0:
		failRiders(x, call, riders, err)
	case err != nil:
		x.FailBroker("transaction failed", err)
	default:
		for i := range results {
			if t.Operations[i].Push == nil && t.Operations[i].Ack.Result != "" && !results[i].ResultStored {
				warnOfDroppedResult(x)
			}
		}
		x.Answer(http.StatusOK, func(dst []byte) []byte {
			return appendCommit(dst, call, t.Operations, results, riders)
		})
	}
}

// dependsOnState reports whether the error refuses a transaction because of what the database holds.
func dependsOnState(err error) bool {
	if rollback, ok := errors.AsType[*broker.Rollback](err); ok {
		return rollback.Reason != broker.ReasonDatabase || rollback.Cause.Reason == fault.QueueFull
	}
	refusal, refused := errors.AsType[*feature.Error](err)
	return refused && refusal.Status == http.StatusForbidden // a quota
}

func appendCommit(
	dst []byte, call uuid.UUID, operations []broker.Operation, results []operationResult, riders riders,
) []byte {
	dst = appendID(dst, `{"transactionId":`, call)
	dst = append(dst, `,"success":true,"results":[`...)
	for i := range results {
		dst = appendSeparator(dst, i)
		dst = appendOperationResult(dst, i, &operations[i], &results[i])
	}
	return append(riders.appendResults(dst), `]}`...)
}

// newCallID is the id of a call. It is minted here because it names the call, not what it stores.
func newCallID() uuid.UUID {
	id, err := uuid.NewV7()
	if err != nil {
		return uuid.New()
	}
	return id
}

func answerRollback(x *web.Exchange, status int, call uuid.UUID, rollback *broker.Rollback) {
	x.Answer(status, func(dst []byte) []byte { return append(appendRollback(dst, call, rollback), '}') })
}

func appendRollback(dst []byte, call uuid.UUID, rollback *broker.Rollback) []byte {
	dst = appendID(dst, `{"transactionId":`, call)
	dst = appendField(dst, `,"success":false,"reason":`, rollback.Reason)
	dst = appendNonEmpty(dst, `,"cause":`, rollback.Cause.Reason)
	dst = appendField(dst, `,"error":`, rollback.Text)
	return append(dst, `,"results":[]`...)
}

func appendOperationResult(dst []byte, index int, operation *broker.Operation, result *operationResult) []byte {
	dst = appendCount(dst, `{"index":`, int64(index))
	if operation.Push == nil {
		dst = appendField(dst, `,"type":"ack","success":true,"transactionId":`, result.TransactionID)
		return append(appendFlag(dst, `,"error":null,"dlq":`, result.DLQ), '}')
	}
	dst = appendField(dst, `,"type":"push","success":true,"transactionId":`, result.TransactionID)
	dst = appendID(dst, `,"messageId":`, result.MessageID)
	dst = appendField(dst, `,"queueName":`, operation.Push.Queue)
	if result.Duplicate {
		dst = append(dst, `,"duplicate":true`...)
	}
	return append(result.appendTimer(dst), '}')
}

// readTransaction reads the pushes and acks. Its errors are texts for the client.
func readTransaction(x *web.Exchange, body object) (t transactionRequest, err error) {
	operations, ok := arrayOf(body["operations"], maxOperations)
	if !ok {
		return t, errors.New("transaction requires an operations array")
	}
	if len(operations) > maxOperations {
		return t, tooMany("operations", maxOperations)
	}
	if err := transactionFields.check(body); err != nil {
		return t, err
	}
	if t.RequiredLeases, err = body.texts("requiredLeases"); err != nil {
		return t, err
	}
	for i, raw := range operations {
		if err := readOperation(x, raw, &t); err != nil {
			return t, fmt.Errorf("operations[%d]%w", i, err)
		}
		if len(t.Operations) > maxOperations {
			return t, fmt.Errorf("operations contain more than %d pushed items and acks", maxOperations)
		}
	}
	return t, nil
}

func emptyArray(raw string) bool {
	items, ok := arrayOf([]byte(raw), 1)
	return ok && len(items) == 0
}

func readOperation(x *web.Exchange, raw json.RawMessage, t *transactionRequest) error {
	fields, ok := objectOf(raw)
	if !ok {
		return errors.New(" must be an object")
	}
	kind, err := fields.text("type", true)
	if err != nil {
		return fmt.Errorf(".%w", err)
	}
	switch *kind {
	case "push":
		return readPushOperation(x, fields, t)
	case "ack":
		ack, err := readAckOperation(x, fields)
		if err != nil {
			return fmt.Errorf(".%w", err)
		}
		t.Operations = append(t.Operations, ack)
		return nil
	}
	return fmt.Errorf(".type is %q: only push and ack operations are supported", *kind)
}

// readPushOperation takes the items of a push, or the flat form of one.
func readPushOperation(x *web.Exchange, fields object, t *transactionRequest) error {
	list := fields["items"]
	if list == nil || string(list) == "null" {
		if err := flatPushFields.check(fields); err != nil {
			return fmt.Errorf(".%w", err)
		}
		if err := addPush(x, fields, t); err != nil {
			return fmt.Errorf(".%w", err)
		}
		return nil
	}
	if err := pushOperationFields.check(fields); err != nil {
		return fmt.Errorf(".%w", err)
	}
	items, ok := arrayOf(list, maxOperations)
	if !ok {
		return errors.New(".items must be an array")
	}
	for k, raw := range items {
		fields, ok := objectOf(raw)
		if !ok {
			return fmt.Errorf(".items[%d] must be an object", k)
		}
		if err := transactionItemFields.check(fields); err != nil {
			return fmt.Errorf(".items[%d].%w", k, err)
		}
		if err := addPush(x, fields, t); err != nil {
			return fmt.Errorf(".items[%d].%w", k, err)
		}
	}
	return nil
}

var emptyPayload = []byte("{}")

// ignoredData describes the field data of an item whose payload replaces it, or returns nil.
func ignoredData(fields object) *web.IgnoredError {
	data, payload := fields["data"], fields["payload"]
	if isAbsent(data) || payload == nil || bytes.Equal(data, payload) {
		return nil
	}
	return web.WithoutEffect("data", "beside payload", "send only one of them")
}

// readBundleItem reads an item that a transaction or a stream pushes.
func readBundleItem(fields object) (*broker.PushItem, error) {
	queue, err := fields.text("queue", true)
	if err != nil {
		return nil, err
	}
	item := &broker.PushItem{Queue: *queue, Partition: broker.DefaultPartition}
	partition, err := fields.text("partition", false)
	if err != nil {
		return nil, err
	}
	if partition != nil {
		item.Partition = *partition
	}
	if err := errors.Join(checkName("queue", item.Queue), checkName("partition", item.Partition)); err != nil {
		return nil, err
	}
	for _, name := range []string{"data", "payload"} {
		if raw := fields[name]; raw != nil {
			item.Payload = raw
		}
	}
	id, err := fields.text("transactionId", false)
	switch {
	case err != nil:
		return nil, err
	case id != nil && *id != "":
		item.TransactionID, item.HasTransactionID = *id, true
		if pushitem.HasControl(*id) {
			return nil, errors.New("transactionId contains a control character")
		}
		if len(*id) > maxTransactionID {
			return nil, fmt.Errorf("transactionId is longer than %d bytes", maxTransactionID)
		}
	}
	trace, err := fields.text("traceId", false)
	if err != nil {
		return nil, err
	}
	if trace != nil && *trace != "" {
		if item.TraceID, err = uuid.Parse(*trace); err != nil {
			return nil, errors.New("traceId must be a UUID")
		}
	}
	metadata := metadataOf(fields)
	if err := new(metadataDecoder).decode(&metadata, partition != nil, item); err != nil {
		return nil, err
	}

	item.Payload, err = optionalPayload(item.Metadata, item.Payload, metadata.payloadBase64)
	return item, err
}

// optionalPayload is storedPayload for the routes on which a missing payload is an empty object.
func optionalPayload(metadata segment.Metadata, data, encoded []byte) ([]byte, error) {
	stored, err := storedPayload(metadata, data, encoded)
	if stored == nil {
		stored = emptyPayload
	}
	return stored, err
}

func readAckOperation(x *web.Exchange, fields object) (o broker.Operation, err error) {
	if err := ackOperationFields.check(fields); err != nil {
		return o, err
	}

	o.Ack, o.Group = &broker.AckItem{Status: broker.AckCompleted}, broker.QueueMode
	var status *string
	for _, field := range []struct {
		name     string
		required bool
		to       func(string)
	}{
		{"transactionId", true, func(text string) { o.Ack.TransactionID = text }},
		{"partitionId", true, func(text string) { o.Ack.PartitionID = text }},
		{"status", false, func(text string) { status = &text }},
		{"leaseId", false, func(text string) { o.Ack.Lease = text }},
		{"error", false, func(text string) { o.Ack.Error = text }},
		{"consumerGroup", false, func(text string) {
			if text != "" {
				o.Group = groupName(text)
			}
		}},
	} {
		text, err := fields.text(field.name, field.required)
		if err != nil {
			return o, err
		}
		if text != nil {
			field.to(*text)
		}
	}
	if o.Ack.RetryLimit, err = readRetryLimit(fields["retryLimit"]); err != nil {
		return o, err
	}
	if o.Ack.Offset, err = readAckOffset(fields["offset"]); err != nil {
		return o, err
	}
	if o.Ack.Result, err = readResult(fields["result"]); err != nil {
		return o, err
	}
	if o.Ack.Delay, err = readDelay(fields["delayMs"]); err != nil {
		return o, err
	}

	var badStatus, badSequential, badBackoff *web.IgnoredError
	if status != nil {
		o.Ack.Status, badStatus = ackStatus(*status)
	}
	o.Ack.Sequential, badSequential = ackFlag("sequential", fields["sequential"])
	o.Ack.PreferQueueBackoff, badBackoff = ackFlag("preferQueueBackoff", fields["preferQueueBackoff"])
	return o, x.Refusal(cmp.Or(badStatus, badSequential, badBackoff, ignoredInAck(o.Ack, status != nil)))
}
