package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// ackDecoder reads the body of an ack or of a batch of acks.
type ackDecoder struct {
	x       *web.Exchange
	scanner jsonwire.Scanner
	// irregular is set if the body has an unknown key, or may have a repeated one.
	irregular bool
}

// refuse leaves the refusal, if there is one, in the scanner.
func (d *ackDecoder) refuse(ignored *web.IgnoredError) {
	if ignored != nil && d.scanner.Err() == nil {
		d.scanner.Fail(d.x.Refusal(ignored))
	}
}

func (d *ackDecoder) flag(name string) bool {
	on, ignored := ackFlag(name, d.scanner.Raw())
	d.refuse(ignored)
	return on
}

// batch returns errors that are texts for the client.
func (d *ackDecoder) batch(data []byte) (batch ackBatch, err error) {
	scanner := &d.scanner
	scanner.Reset(data)
	var itemGroups []string // the first two different ones
	var seen web.SeenKeys
	found := false
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if seen.Repeats(key) {
			d.irregular = true
		}
		switch string(key) {
		case "consumerGroup":
			batch.group = scanText(scanner)
		case "acknowledgments":
			found = true
			batch.items = make([]broker.AckItem, 0, min(1+len(data)/typicalAckBytes, maxItems))
			var item broker.AckItem
			scanner.BeginArray()
			for scanner.NextElement() {
				if len(batch.items) == maxItems {
					return batch, tooMany("acknowledgments", maxItems)
				}
				var named string
				item, named = d.ack(&item)
				batch.items = append(batch.items, item)
				if named != "" && len(itemGroups) < 2 && !slices.Contains(itemGroups, named) {
					itemGroups = append(itemGroups, named)
				}
			}
		case "pop":
			batch.pop = d.pop()
		default:
			d.irregular = true
			scanner.Raw()
		}
	}

	for _, named := range itemGroups {
		if named != cmp.Or(batch.group, broker.QueueMode) {
			d.refuse(web.WithoutEffect("consumerGroup", "in an acknowledgment", "set it at the top level"))
		}
	}
	if err := scanner.End(); err != nil {
		return batch, badBody(err)
	}
	if !found {
		return batch, badBody(fmt.Errorf("missing field %q", "acknowledgments"))
	}
	return batch, nil
}

// typicalAckBytes is the size of an ack with its three IDs.
const typicalAckBytes = 160

// ack reads one acknowledgement, sharing the IDs that it repeats from the previous one. An error is left in the
// scanner.
func (d *ackDecoder) ack(previous *broker.AckItem) (item broker.AckItem, group string) {
	scanner := &d.scanner
	var seen web.SeenKeys
	hasStatus := false
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if seen.Repeats(key) {
			d.irregular = true
		}
		switch string(key) {
		case "transactionId":
			item.TransactionID = scanText(scanner)
		case "partitionId":
			item.PartitionID = scanRepeated(scanner, previous.PartitionID)
		case "leaseId":
			item.Lease = scanRepeated(scanner, previous.Lease)
		case "error":
			item.Error = scanText(scanner)
		case "consumerGroup":
			group = scanText(scanner)
		case "sequential":
			item.Sequential = d.flag("sequential")
		case "preferQueueBackoff":
			item.PreferQueueBackoff = d.flag("preferQueueBackoff")
		case "offset":
			var err error
			if item.Offset, err = readAckOffset(scanner.Raw()); err != nil {
				scanner.Fail(err)
			}
		case "retryLimit":
			var err error
			if item.RetryLimit, err = readRetryLimit(scanner.Raw()); err != nil {
				scanner.Fail(err)
			}
		case "result":
			var err error
			if item.Result, err = readResult(scanner.Raw()); err != nil {
				scanner.Fail(err)
			}
		case "delayMs":
			var err error
			if item.Delay, err = readDelay(scanner.Raw()); err != nil {
				scanner.Fail(err)
			}
		case "status":
			item.Status = broker.AckCompleted
			if !scanner.Null() {
				if text, ok := scanner.String(); ok {
					var ignored *web.IgnoredError
					item.Status, ignored = ackStatus(string(text))
					hasStatus = true
					d.refuse(ignored)
				}
			}
		default:
			d.irregular = true
			scanner.Raw()
		}
	}
	d.refuse(ignoredInAck(&item, hasStatus))
	return item, group
}

// ackStatus takes what it does not know for a failure, as Queen does.
func ackStatus(text string) (broker.AckStatus, *web.IgnoredError) {
	switch keyword(text) {
	case "completed", "success", "acked", "ok":
		return broker.AckCompleted, nil
	case "retry":
		return broker.AckRetry, nil
	case "dlq":
		return broker.AckDLQ, nil
	case "failed":
		return broker.AckFailed, nil
	}
	return broker.AckFailed, web.InvalidValue("status", strings.Clone(text), "completed, failed, retry or dlq")
}

// ackFlag takes what is no boolean for false.
func ackFlag(name string, raw []byte) (bool, *web.IgnoredError) {
	if isAbsent(raw) || string(raw) == "true" || string(raw) == "false" {
		return string(raw) == "true", nil
	}
	return false, web.InvalidValue(name, string(raw), "true or false")
}

// ignoredInAck describes a field which shows that the client does not mean to complete the message, or returns nil.
func ignoredInAck(item *broker.AckItem, hasStatus bool) *web.IgnoredError {
	switch {
	case hasStatus:
		return nil
	case item.Delay != nil && *item.Delay > 0:
		return web.WithoutEffect("delayMs", "without a status, which completes the message",
			"set it to failed or retry")
	case item.Error != "":
		return web.WithoutEffect("error", "without a status, which completes the message", "set status")
	}
	return nil
}
