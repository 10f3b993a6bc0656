package connector

import (
	"cmp"
	"regexp"
	"strings"

	"waggle/feature/connector/address"
)

// shortTopic inserts the topic into a routing key. Without other placeholders, the result is not checked.
const shortTopic = "{topic}"

// placeholderOrShortTopic matches whole placeholders first, because {{topic}} contains shortTopic.
var placeholderOrShortTopic = regexp.MustCompile(`\{\{.*?\}\}|\{topic\}`)

// AddressOf returns the Kafka topic, NATS subject or routing key of a message that is being sent.
func (d *Destination) AddressOf(m Message) string {
	switch {
	case m.Address != "":
		return m.Address
	case d.Topic != "" || d.Subject != "":
		return cmp.Or(d.Topic, d.Subject)
	default:
		return cmp.Or(strings.ReplaceAll(d.RoutingKey, shortTopic, m.Topic), d.Queue)
	}
}

// checkAddress compiles the destination's topic, subject or routingKey if it is a template.
func (d *decoder) checkAddress(path string, c *Destination) {
	key, kind, text := ".topic", address.KafkaTopic, c.Topic
	switch c.Type {
	case "nats":
		key, kind, text = ".subject", address.NATSSubject, c.Subject
	case "rabbitmq":
		key, kind, text = ".routingKey", address.RoutingKey, c.RoutingKey
	}
	if !address.IsTemplate(text) {
		return
	}

	if kind == address.RoutingKey {
		text = placeholderOrShortTopic.ReplaceAllStringFunc(text, expandShortTopic)
	}
	template, err := address.Parse(kind, text)
	if err != nil {
		d.fail(path+key, "%v", err)
		return
	}

	for _, name := range template.Headers() {
		d.require(!IsCredential(name), path+key, "the header "+name+" holds credentials and cannot be in an address")
	}
	c.Template = template
}

func expandShortTopic(match string) string {
	if match == shortTopic {
		return "{{ topic }}"
	}
	return match
}
