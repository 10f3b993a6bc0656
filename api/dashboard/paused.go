package dashboard

import (
	"net/url"
	"slices"

	"waggle/internal/domain/health"
)

// The marks of a queue or group that delivers nothing.
const markPaused, markQueuePaused = "paused", "queue paused"

type groupKey struct{ Queue, Group string }

// pausedSet is what is paused in the user's tenant.
type pausedSet struct {
	queues map[string]bool
	groups map[groupKey]bool
	// all is set during pop maintenance.
	all bool
	// isUnknown is set if the request has failed.
	isUnknown bool
}

// paused asks the API once per page. Unlike the list of groups, the answer is never cached.
func (v *visit) paused() *pausedSet {
	if v.pausedSet != nil {
		return v.pausedSet
	}

	list, err := get[struct {
		Queues     []string
		Groups     []groupKey
		PopsPaused bool
	}](v, "status/paused")
	v.permitted(err)

	v.pausedSet = &pausedSet{queues: map[string]bool{}, groups: map[groupKey]bool{}, all: list.PopsPaused}
	v.pausedSet.isUnknown = err != nil
	for _, queue := range list.Queues {
		v.pausedSet.queues[queue] = true
	}
	for _, group := range list.Groups {
		v.pausedSet.groups[group] = true
	}
	return v.pausedSet
}

// groupMark returns "" for a group that receives messages.
func (p *pausedSet) groupMark(queue, group string) string {
	switch {
	case p.groups[groupKey{queue, group}]:
		return markPaused
	case p.queues[queue]:
		return markQueuePaused
	}
	return ""
}

// markPausedLinks marks the names of paused queues and groups in all tables of a finished page.
func (v *visit) markPausedLinks() {
	if v.Error != "" {
		return
	}

	for _, s := range v.Sections {
		for _, row := range s.Rows {
			for i := range row {
				row[i].Mark = v.markOf(row[i], row)
			}
		}
	}
}

// markOf returns the mark of a link that shows the name of a queue or group, and otherwise "".
func (v *visit) markOf(c cell, row []cell) string {
	target, err := url.Parse(c.Href)
	if err != nil {
		return ""
	}
	queue, group := target.Query().Get("queue"), target.Query().Get("group")

	switch target.Path {
	case "./queue", "./timers":
		if c.Text == queueLink(queue).Text && v.paused().queues[queue] {
			return markPaused
		}
	case "./group":
		if c.Text != groupLink(queue, group).Text {
			return ""
		}
		mark := v.paused().groupMark(queue, group)
		inStateColumn := slices.ContainsFunc(row, func(other cell) bool {
			return (other.Text == mark || other.Text == health.StatePaused) && other.Class == badge(mark, "warn").Class
		})
		if !inStateColumn {
			return mark
		}
	}
	return ""
}
