package api

import (
	"cmp"
	"errors"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/pushitem"
	"waggle/internal/lib/jsonscan"
)

// CheckItem applies the push route's rules to an item that did not come over HTTP.
func CheckItem(item *broker.PushItem) error {
	err := pushitem.Check(item)
	var invalid *jsonscan.Error
	if errors.As(err, &invalid) {
		return &jsonwire.SyntaxError{Offset: invalid.Offset, Text: invalid.Text}
	}
	return err
}

// CheckPop applies the pop route's rules to a request that did not come over HTTP.
func CheckPop(r *broker.PopRequest) error {
	if refusal := refuseConflation(r); refusal != "" {
		return errors.New(refusal)
	}
	if err := checkDelivery(r, r.PerKey != 0); err != nil {
		return err
	}
	if r.Tasks != "" {
		if err := readTasks(r, nil, new(r.Tasks)); err != nil {
			return err
		}
	}
	return cmp.Or(checkName("queue", r.Queue), checkName("partition", r.Partition), checkGroup(r.Group))
}
