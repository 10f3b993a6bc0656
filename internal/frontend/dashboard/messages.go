package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/client"
)

type message struct {
	ID, TransactionID, PartitionID, Queue, Partition, Status, Key, TraceID, ProducerSub, ErrorMessage string
	CreatedAt                                                                                         time.Time
	Data                                                                                              json.RawMessage
	Headers                                                                                           map[string]string
	SchemaVersion                                                                                     json.Number

	Wire *client.Wire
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

func (v *visit) messages() {
	queue, partition, id := v.filter("queue", "Queue"), v.filter("partition", "Partition"), v.filter("id", "Message or transaction ID")
	if id != "" {
		v.ok(v.find(queue, partition, id))
		return
	}
	read := func(offset, limit int) []message {
		list, err := get[struct{ Messages []message }](v, "messages", "queue", queue, "partition", partition, "from", "2000-01-01T00:00:00Z",
			"limit", strconv.Itoa(limit), "offset", strconv.Itoa(offset))
		v.ok(err)
		return list.Messages
	}
	list := read(v.offset(), pageSize+1)
	more := len(list) > pageSize || len(list) > 0 && len(read(v.offset()+len(list), 1)) > 0 // large payloads make a page short
	list = list[:min(len(list), pageSize)]
	v.Subtitle = "Viewing consumes nothing"
	s := v.section("Newest first", "Pushed", "Queue", "Partition", "Key", "Status", "Payload").orElse("No messages found. Push one:", pushCommand)
	v.pageLinks(s, len(list), more)
	for _, m := range list {
		at := moment(&m.CreatedAt)
		at.Href = href("message", "partitionId", m.PartitionID, "id", m.ID, "transactionId", m.TransactionID)
		s.add(at, queueLink(m.Queue), text(m.Partition), text(keyText(m.Key, m.Wire)), m.badge(),
			payloadPreview(m.Data, m.Wire))
	}
}

// find looks a message ID up, and otherwise tries the partitions in turn, because a transaction ID is indexed only within its partition.
func (v *visit) find(queue, partition, id string) error {
	if m, err := get[message](v, "resources/messages/"+url.PathEscape(id)); !errors.Is(err, client.ErrNotFound) {
		v.next = choose(err == nil, messageHref(m.PartitionID, id), "")
		return err
	}
	if queue == "" {
		return refuse(http.StatusNotFound, "No retained message has this message ID. To search for a transaction ID, enter the queue too.")
	}
	d, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: queue, Partition: partition})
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
	m, err := get[message](v, "messages/"+messagePath(v.param("partitionId"), v.param("id")))
	if errors.Is(err, client.ErrNotFound) && v.param("transactionId") != "" { // the IDs that timers and the spool assign are not indexed
		if m, err = get[message](v, "messages/"+messagePath(v.param("partitionId"), v.param("transactionId"))); err == nil && m.ID != v.param("id") {
			v.Subtitle = "This is a later message with the same transaction ID as the one you selected"
		}
	}
	if !v.ok(err) {
		return
	}
	v.showPayload(m.Data, m.Wire)
	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(m.Queue))
	s.add(text("Status"), m.badge())
	fields := []stat{
		{"Error", m.ErrorMessage},
		{"Pushed", moment(&m.CreatedAt).Text},
		{"Message ID", m.ID},
		{"Transaction ID", m.TransactionID},
		{"Partition", m.Partition},
		{"Schema version", m.SchemaVersion.String()},
		{"Producer", m.ProducerSub},
		{"Trace ID", m.TraceID},
	}
	s.addMessageFields(fields, m.Key, m.Headers, m.Wire)
	list, err := get[struct{ Traces []trace }](v, "traces/"+messagePath(m.PartitionID, m.TransactionID))
	v.ok(err)
	s = v.section("Traces", "Time", "Event", "Group", "Data").orElse("No trace events. Consumers record them with:", "POST /api/v1/traces")
	for _, t := range paged(v, s, list.Traces) {
		s.add(moment(&t.At), text(t.Event), text(groupName(t.Group)), text(string(t.Data)))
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
