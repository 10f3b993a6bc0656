package dashboard

import (
	"encoding/base64"
	"net/http"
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
	if encoded := v.filter("keyBase64", "Or key in base64"); encoded != "" {
		key, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil || query.Key != "" {
			v.ok(refuse(http.StatusBadRequest, "Enter the key once: as text, or in base64 with padding."))
			return
		}
		query.Key = string(key)
	}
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

	v.showPayload(m.Data, m.Wire)
	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(m.Queue))
	s.addMessageFields(fields, m.Key, m.Headers, m.Wire)
}
