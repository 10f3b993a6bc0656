package host

import (
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/address"
)

// addressed returns the outgoing message with its address. sent is m after the transform.
func (d *destination) addressed(m, sent *client.Message, topic string, attempt int) (connector.Message, error) {
	rendered, err := d.address(m, topic)
	if err != nil {
		return connector.Message{}, err
	}

	out := d.outgoing(sent, topic, attempt)
	out.Address = rendered
	return out, nil
}

// address renders the destination's template, or returns "" if it has none. Like a filter, a template sees the stored
// message, not the result of a transform.
func (d *destination) address(m *client.Message, topic string) (string, error) {
	if d.config.Template == nil {
		return "", nil
	}

	values := address.Message{
		Topic: topic, Key: m.Key, Queue: d.config.Queue, Partition: m.Partition, Headers: m.Headers, Payload: m.Bytes(),
	}
	if m.Wire != nil {
		values.Key = string(exactKey(m))
	}

	rendered, err := d.config.Template.Render(values)
	if err != nil {
		return "", &connector.SendError{Err: err, Permanent: true}
	}
	return rendered, nil
}
