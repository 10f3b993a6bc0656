package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/kv"
	"waggle/feature/timer"
	"waggle/internal/domain/copyinfo"
)

// importRequest is a valid import, with its items and operations decoded.
type importRequest struct {
	copyinfo.Import
	items  []broker.PushItem
	timers []timer.Operation
	kv     []kv.Operation
}

// importLists bounds the lists of an import before they are decoded.
var importLists = map[string]int{
	"items": maxOperations, "ids": maxOperations, "timers": copyinfo.MaxTimers, "steps": copyinfo.PageRows,
	"jobs": copyinfo.PageRows, "signals": copyinfo.PageRows, "unique": copyinfo.PageRows,
	"mailboxes": copyinfo.PageRows, "ended": copyinfo.PageRows,
}

func readImport(body []byte) (*importRequest, error) {
	fields, err := bodyObject(body)
	if err != nil {
		return nil, err
	}
	for name, limit := range importLists {
		if elements, _ := arrayOf(fields[name], limit); len(elements) > limit {
			return nil, tooMany(name, limit)
		}
	}

	var sent struct {
		copyinfo.Import
		Items []json.RawMessage `json:"items"`
		KV    json.RawMessage   `json:"kv"`
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&sent); err != nil {
		return nil, badBody(err)
	}

	r := &importRequest{Import: sent.Import}
	r.Group = groupName(r.Group)
	err = errors.Join(r.Check(), checkName("queue", r.Queue), checkName("partition", r.Partition), checkGroup(r.Group))
	if err == nil {
		err = errors.Join(r.checkNames(), r.readItems(sent.Items), r.readTimers(), r.readKV(sent.KV))
	}
	return r, err
}

// checkNames refuses texts that the database cannot store, and values that are no JSON.
func (r *importRequest) checkNames() error {
	var errs []error
	for _, job := range r.Steps {
		errs = append(errs, checkName("steps: partition", job.Partition))
		for i := range job.Steps {
			errs = append(errs, checkName("steps: flow", job.Steps[i].Flow), checkCopiedValue(job.Steps[i].Text))
		}
	}
	for _, mailbox := range r.Mailboxes {
		errs = append(errs, checkName("mailboxes: timerKey", mailbox.TimerKey))
		for _, message := range mailbox.Messages {
			errs = append(errs, checkCopiedValue(message.Text))
		}
	}
	for _, signal := range r.Signals {
		errs = append(errs, checkName("signals: requestId", signal.Request), checkCopiedValue(signal.Text))
	}
	for _, value := range r.Unique {
		errs = append(errs, checkName("unique: requestId", value.Request))
		for _, holder := range value.Jobs {
			errs = append(errs, checkName("unique: partition", holder.Partition),
				checkName("unique: transactionId", holder.TransactionID))
		}
	}

	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

func checkCopiedValue(text []byte) error {
	if len(text) > 0 && !json.Valid(text) {
		return errors.New("value must be the base64 encoding of a JSON value")
	}
	return nil
}

func (r *importRequest) readItems(items []json.RawMessage) error {
	if len(items) != len(r.IDs) || slices.Contains(r.IDs, uuid.Nil) {
		return errors.New("ids must have a message ID for each item")
	}

	for i, raw := range items {
		fields, isObject := objectOf(raw)
		if !isObject {
			return fmt.Errorf("items[%d] must be an object", i)
		}
		if err := cycleItemFields.check(fields); err != nil {
			return fmt.Errorf("items[%d].%w", i, err)
		}
		item, err := readBundleItem(fields)
		if err != nil {
			return fmt.Errorf("items[%d].%w", i, err)
		}
		if item.Queue != r.Queue {
			return fmt.Errorf("items[%d].queue must be the queue of the request", i)
		}
		r.items = append(r.items, *item)
	}
	return nil
}

func (r *importRequest) readTimers() error {
	for i := range r.Timers {
		fields, isObject := objectOf(r.Timers[i].Operation)
		if !isObject {
			return fmt.Errorf("timers[%d].operation must be an object", i)
		}
		operation, err := readTimerOperation(fields, false)
		if err != nil {
			return fmt.Errorf("timers[%d]: %w", i, err)
		}

		hasSameID := func(other copyinfo.Timer) bool { return other.ID == r.Timers[i].ID }
		isNew := r.Timers[i].ID != uuid.Nil && !slices.ContainsFunc(r.Timers[:i], hasSameID)
		if !isNew || operation.Cancel || operation.Message.Queue != r.Queue {
			return fmt.Errorf("timers[%d] needs an ID of its own, and must schedule in the queue of the request", i)
		}
		r.timers = append(r.timers, operation)
	}
	return nil
}

// readKV requires a condition where a repeated commit would store messages twice.
func (r *importRequest) readKV(raw []byte) (err error) {
	if hasRider(raw) {
		if r.kv, err = readKVOperations(raw, maxRiderOperations); err != nil {
			return err
		}
	}

	isCondition := func(o kv.Operation) bool { return o.Kind == kv.Put && o.Required && o.Expect != nil }
	switch {
	case slices.ContainsFunc(r.kv, func(o kv.Operation) bool { return o.Kind != kv.Put }):
		return errors.New("kv takes only the operation put")
	case len(r.IDs)+len(r.Timers) > 0 && !slices.ContainsFunc(r.kv, isCondition):
		return errors.New("items and timers need a put in kv that has expect and required, so that they commit once")
	}
	return nil
}
