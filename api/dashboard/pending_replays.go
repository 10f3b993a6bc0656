package dashboard

import (
	"fmt"
	"net/http"
	"strconv"

	"waggle/client"
)

// replaysField holds the number of pending replays that a confirmation has shown.
const replaysField = "replays"

// suspendedNote ends the note of each action that gives up a group's positions.
const suspendedNote = " Pending replays and suspended jobs become dead letters."

// seekNote is suspendedNote for a seek.
const seekNote = " Pending replays in the moved partitions become dead letters. " +
	"Suspended jobs become dead letters, unless they are delivered again."

// countReplays counts the pending replays of what the form was opened for: a queue, a group or its partition.
func (v *visit) countReplays() (total int64, err error) {
	target := v.r.URL.Query()
	queue, group, partition := target.Get("queue"), target.Get("group"), target.Get("partition")
	if partition != "" {
		state, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: queue, Group: group, Partition: partition})
		if err != nil {
			return 0, err
		}
		return state.PendingReplays, nil
	}

	groups, err := v.client.Admin().QueueGroups(v.ctx, queue)
	for i := range groups {
		if group == "" || groups[i].Name == group {
			total += groups[i].PendingReplays
		}
	}
	return total, err
}

// showReplays adds the count to a confirmation. The form works without it, because it may be needed when reads fail.
func (v *visit) showReplays() []field {
	v.r.PostForm.Del(replaysField) // a form that is shown again confirms the new count

	count, err := v.countReplays()
	if err != nil {
		v.Stats = append(v.Stats, stat{"Pending replays", "Could not be counted"})
		return nil
	}
	v.Stats = append(v.Stats, stat{"Pending replays", number(count).Text})
	return []field{{Name: replaysField, Type: "hidden", Value: strconv.FormatInt(count, 10)}}
}

// checkReplays refuses an action that would end more pending replays than its confirmation has shown.
func (v *visit) checkReplays() error {
	if !v.r.PostForm.Has(replaysField) {
		return nil
	}

	shown, _ := strconv.ParseInt(v.r.PostForm.Get(replaysField), 10, 64) // a malformed count confirms none
	count, err := v.countReplays()
	if err == nil && count > shown {
		return refuse(http.StatusConflict, fmt.Sprintf("Nothing was changed: the number of pending replays has "+
			"risen from %s to %s. Confirm again.", number(shown).Text, number(count).Text))
	}
	return err
}
