package dashboard

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/lib/readable"
)

type message struct {
	ID, TransactionID, PartitionID, Queue, Partition, Status, Key, TraceID, ProducerSub, ErrorMessage string
	CreatedAt                                                                                         time.Time
	Data                                                                                              json.RawMessage
	Headers                                                                                           map[string]string
	SchemaVersion                                                                                     json.Number

	Wire *client.Wire

	IsEncrypted bool
	// ReadError is set in a list, for a message that cannot be read from the object store.
	ReadError string
	// PayloadAvailable and Segment are set only in a list. The offset is Seq + FrameIdx.
	PayloadAvailable bool
	Segment          struct{ Seq, FrameIdx int64 }
}

func (m *message) badge() cell {
	return badge(strings.ReplaceAll(m.Status, "_", " "), map[string]string{"dead_letter": "bad", "completed": "good", "processing": "blue"}[m.Status])
}

func messagePath(partitionID, id string) string {
	return url.PathEscape(partitionID) + "/" + url.PathEscape(id)
}

func messageHref(partitionID, id string) string {
	return href("message", "partitionId", partitionID, "id", id)
}

// find looks a message ID up, and otherwise tries the partitions in turn, because a transaction ID is indexed only within its partition.
func (v *visit) find(queue, partition, id string) error {
	messageID := cmp.Or(strings.TrimSpace(id), id) // only a transaction ID can have spaces
	m, err := get[message](v, "resources/messages/"+url.PathEscape(messageID))
	if !errors.Is(err, client.ErrNotFound) {
		v.next = choose(err == nil, messageHref(m.PartitionID, messageID), "")
		return err
	}
	if queue == "" {
		return refuse(http.StatusNotFound, "No retained message has this message ID. To search for a transaction ID, enter the queue too.")
	}
	d, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: queue, Partition: partition})
	if errors.Is(err, client.ErrNotFound) {
		return cmp.Or(exists.Partition(v.ctx, v.client, queue, partition), err)
	}
	if err != nil {
		return err
	}
	for _, p := range d.Partitions {
		if _, err := get[struct{}](v, "messages/"+messagePath(p.PartitionID, id)); !errors.Is(err, client.ErrNotFound) {
			v.next = messageHref(p.PartitionID, id)
			return err
		}
	}
	if partition == "" && int64(len(d.Partitions)) < d.PartitionCount {
		return refuse(http.StatusNotFound, fmt.Sprintf("Not found in %d of %d partitions. Enter the partition.", len(d.Partitions), d.PartitionCount))
	}
	return refuse(http.StatusNotFound, "No retained message has this ID. Find one that a timer or the spool stored by its transaction ID.")
}

type trace struct {
	At    time.Time `json:"created_at"`
	Event string    `json:"event_type"`
	Group string    `json:"consumer_group"`
	Data  json.RawMessage
}

func (v *visit) message() {
	id := v.param("id")
	m, err := get[message](v, "messages/"+messagePath(v.param("partitionId"), id))
	// The IDs that timers and the spool assign are not indexed.
	if errors.Is(err, client.ErrNotFound) && v.param("transactionId") != "" {
		id = v.param("transactionId")
		m, err = get[message](v, "messages/"+messagePath(v.param("partitionId"), id))
		if err == nil && m.ID != v.param("id") {
			v.Subtitle = "This is a later message with the same transaction ID as the one you selected"
		}
	}
	if !v.ok(err) {
		return
	}

	v.showPayload(m.Data, m.Wire)
	offset := ""
	if groups := v.showGroupStates(&m, id); groups != nil {
		offset = number(groups.Offset).Text + choose(groups.Retained, "", " (only its dead letter is left)")
	}

	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(m.Queue))
	s.add(text("Status"), m.badge())
	s.addTaskHeaders(m.Queue, m.Headers)
	fields := []stat{
		{"Error", m.ErrorMessage},
		{"Pushed", moment(&m.CreatedAt).Text},
		{"Message ID", m.ID},
		{"Transaction ID", m.TransactionID},
		{"Partition", m.Partition},
		{"Offset", offset},
		{"Schema version", m.SchemaVersion.String()},
		{"Producer", m.ProducerSub},
		{"Trace ID", m.TraceID},
	}
	s.addMessageFields(fields, m.Key, m.Headers, m.Wire)
	list, err := get[struct{ Traces []trace }](v, "traces/"+messagePath(m.PartitionID, m.TransactionID))
	v.ok(err)
	s = v.section("Traces", "Time", "Event", "Group", "Data").orElse("No trace events. Consumers record them with:", "POST /api/v1/traces")
	for _, t := range paged(v, s, list.Traces) {
		s.add(moment(&t.At), text(t.Event), text(groupName(t.Group)), text(readable.JSON(string(t.Data))))
	}
}

// addFields adds a row for each field that has a value, and for each header.
func (s *section) addFields(headers map[string]string, fields []stat) {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		fields = append(fields, stat{"Header " + bytesText([]byte(name)), headerValue([]byte(headers[name]))})
	}
	for _, f := range fields {
		if f.Value != "" {
			s.add(text(f.Label), text(f.Value))
		}
	}
}
