package dashboard

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"waggle/client"
)

// messageGroups is the response of GET /api/v1/status/message.
type messageGroups struct {
	Offset    int64
	Retained  bool
	Groups    []messageInGroup
	NextAfter string
}

// messageInGroup is a message as one group sees it.
type messageInGroup struct {
	Group, State, DeadLetterID, Error     string
	Delivery                              client.DeliveryMode
	Kafka, Filtered, Conflation, Replayed bool
	Cancelling                            bool
	Attempt                               int
	Until                                 *time.Time
	BehindOffset                          int64
}

// stateBadges holds the states of messages that are not open.
var stateBadges = map[string]cell{
	"unread":           badge("not read yet", ""),
	"behind_partition": badge("behind its partition", ""),
	"completed":        badge("settled", ""),
	"dead_letter":      badge("dead-lettered", "bad"),
	"cancelled":        openBadges[client.OpenCancelled],
	"skipped":          badge("skipped or completed", ""),
	"before_start":     badge("before the group's start", ""),
	"not_subscribed":   badge("not subscribed", ""),
	"removed":          badge("removed", "warn"),
	"suspended":        badge("suspended", ""),
}

// showGroupStates adds a page of the groups of a message's queue. The message was found by id. It returns nil if the
// states could not be read.
func (v *visit) showGroupStates(m *message, id string) *messageGroups {
	page, err := get[messageGroups](v, "status/message",
		"partitionId", m.PartitionID, "id", id, "after", v.param("after"), "limit", strconv.Itoa(pageSize))
	if !v.ok(err) {
		return nil
	}

	s := v.section("State in each group", "Group", "Delivery", "State", "Details", "Actions")
	if v.param("after") == "" {
		s.orElse("The queue has no consumer group. A pop creates one:", "waggle pop QUEUE --group NAME")
	} else {
		s.orElse("There are no more groups.", "")
	}
	v.nextAfter(s, page.NextAfter != "", page.NextAfter)

	for i := range page.Groups {
		g := &page.Groups[i]
		s.add(groupLink(m.Queue, g.Group), text(g.deliveryText()), g.badge(), text(g.details()),
			v.groupActions(m, &page, g))
	}
	return &page
}

func (g *messageInGroup) isSQS() bool {
	return g.Group == sqsGroup && g.Delivery != client.PerPartition
}

func (g *messageInGroup) isOpen() bool {
	_, open := openBadges[client.OpenState(g.State)]
	return open && g.State != string(client.OpenCancelled)
}

func (g *messageInGroup) deliveryText() string {
	switch {
	case g.Kafka:
		return "Kafka"
	case g.isSQS():
		return string(g.Delivery) + " (SQS)"
	default:
		return string(g.Delivery)
	}
}

func (g *messageInGroup) badge() cell {
	state := stateBadges[g.State]
	switch {
	case g.isOpen() && g.Cancelling:
		state = cancellingBadge
	case g.isOpen():
		state = openBadges[client.OpenState(g.State)]
	case g.Kafka && g.State == "unread":
		state.Text = "not committed"
	case g.Kafka && g.State == "completed":
		state.Text = "committed"
	case g.State == "completed" && (g.Filtered || g.Conflation):
		state = stateBadges["skipped"]
	}
	if g.Replayed {
		state.Text += " (replayed)"
	}
	return state
}

func (g *messageInGroup) details() string {
	sentences := []string{g.explanation()}
	if g.Attempt > 0 {
		sentences = append(sentences, "Deliveries: "+number(g.Attempt).Text+".")
	}
	if g.DeadLetterID != "" && g.State != "dead_letter" {
		sentences = append(sentences, "It has a dead letter from an earlier delivery.")
	}
	if g.Error != "" {
		sentences = append(sentences, "Error: "+errorLine(g.Error))
	}
	return strings.TrimSpace(strings.Join(sentences, " "))
}

// explanation adds what the state leaves open, including what the broker cannot tell.
func (g *messageInGroup) explanation() string {
	switch g.State {
	case "leased", "retry_wait":
		return "Until " + moment(g.Until).Text + "."
	case "behind_key", "behind_partition":
		return "It waits for offset " + number(g.BehindOffset).Text + "."
	case "ready":
		return "It waits for a pop."
	case "unread":
		if g.Kafka {
			return "A consumer may have fetched it."
		}
		return choose(g.Filtered || g.Conflation, "The group's filter or conflation may skip it.", "")
	case "completed":
		return g.completedExplanation()
	case "skipped":
		return "The group's position was set after it, for example by a seek. Earlier acks are not recorded."
	case "before_start":
		return "It is older than the subscription, so only a seek delivers it. Acks after a seek are not recorded."
	case "not_subscribed":
		return "The group reads only the partitions that it names or is assigned, and has not read this one."
	case "removed":
		return "It left the log before the group finished it."
	default:
		return ""
	}
}

func (g *messageInGroup) completedExplanation() string {
	switch {
	case g.Kafka:
		return "The group's committed offset is after it."
	case g.isSQS():
		return "Deleted, or else redriven or purged."
	case g.Filtered || g.Conflation:
		return "The broker does not record which messages a filter or conflation has skipped."
	default:
		return "Acknowledged, unless it was skipped by a seek, cancelled, or given up without a dead letter."
	}
}

// groupActions returns the buttons that apply to a message in one group.
func (v *visit) groupActions(m *message, page *messageGroups, g *messageInGroup) (all cell) {
	target := []string{
		"queue", m.Queue, "group", g.Group, "partition", m.Partition, "offset", strconv.FormatInt(page.Offset, 10),
	}

	if g.Delivery != client.PerPartition {
		all.Cells = append(all.Cells, jobLink(target, m.PartitionID, m.ID, m.TransactionID))
	}
	if g.isOpen() && !g.Cancelling && g.Delivery != client.PerPartition {
		if g.State == string(client.OpenRetryWait) {
			all.Cells = append(all.Cells, v.button("retry-message", target...))
		}
		all.Cells = append(all.Cells, v.button("dead-letter-message", target...))
	}
	if g.DeadLetterID != "" {
		all.Cells = append(all.Cells, v.button("replay", "selected", g.DeadLetterID).on(m.Queue))
	}
	if page.Retained {
		all.Cells = append(all.Cells, v.button("seek-message", target...))
	}
	return all
}

// seekToMessage makes a message the group's next one in its partition.
func (v *visit) seekToMessage() error {
	offset, err := strconv.ParseInt(v.param("offset"), 10, 64)
	if err != nil || v.param("partition") == "" {
		return refuse(http.StatusBadRequest, "Select a group on the message's page.")
	}

	return v.seekExistingGroup(client.SeekRequest{
		Queue: v.param("queue"), Group: v.param("group"), Partition: v.param("partition"), Offset: &offset,
	})
}
