package api

import (
	"cmp"
	"errors"

	"waggle/broker"
)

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
