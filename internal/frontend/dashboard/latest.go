package dashboard

import (
	"strconv"

	"waggle/client"
)

// latest shows the latest message of a key in a compacted queue.
func (v *visit) latest() {
	query := client.KeyQuery{
		Queue:     v.filter("queue", "Queue"),
		Key:       v.filter("key", "Key"),
		Partition: v.filter("partition", "Partition (optional)"),
	}
	v.Subtitle = "Viewing consumes nothing"
	if query.Queue == "" || query.Key == "" {
		v.section("Payload").orElse("Enter a compacted queue and a key, or run:", "waggle queue get QUEUE KEY")
		return
	}

	m, err := v.client.Latest(v.ctx, query)
	if !v.ok(err) {
		return
	}

	fields := []stat{
		{"Pushed", moment(&m.CreatedAt).Text},
		{"Partition", m.Partition},
		{"Offset", strconv.FormatInt(m.Offset, 10)},
		{"Transaction ID", m.TransactionID},
	}
	if m.SchemaVersion != 0 {
		fields = append(fields, stat{"Schema version", strconv.FormatUint(uint64(m.SchemaVersion), 10)})
	}

	v.section("Payload").Code = indented(m.Data)
	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(m.Queue))
	s.addFields(m.Headers, fields)
}
