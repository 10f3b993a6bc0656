package why

import (
	"cmp"
	"context"
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
)

// findKafkaGroup looks for Kafka clients where a group seems to have no consumer: they fetch and commit, but never
// pop. It returns nil if there is no such Kafka group, or if the broker cannot say.
func (f *Facts) findKafkaGroup(ctx context.Context, cl *client.Client) *client.KafkaMembership {
	d := f.delivery
	if d.Processing > 0 || d.Open != nil || d.Subscription == nil || f.hasConsumers() {
		return nil
	}

	protocols, err := cl.Admin().GroupProtocols(ctx, d.Group, d.Queue)
	if err != nil {
		return nil
	}
	return protocols.Kafka
}

// heldForKafka explains the backlog of a Kafka group, to which leases and retries do not apply.
func (f *Facts) heldForKafka() []Reason {
	d := f.delivery
	if f.kafka.MemberCount == 0 {
		return []Reason{{
			Name: "no_consumer", Messages: d.Pending,
			Text: fmt.Sprintf("%s: the Kafka group %s has no members.", show.Messages(d.Pending), d.Group),
			Remedy: "Check that the consumers are running and use this topic, group and tenant. " +
				"Clients that assign partitions to themselves do not become members.",
		}}
	}

	remedy := "If the backlog persists, its clients are slower than the producers, or do not commit their offsets."
	if f.kafka.State == "Reconciling" {
		remedy = "Partitions are moving between members, and each waits until its previous owner releases it. " +
			"If this state persists, look for a client that has stopped polling."
	}
	return []Reason{{
		Name: "uncommitted", Messages: d.Pending,
		Text: fmt.Sprintf("%s not committed by the Kafka group %s (state: %s, members: %d, protocol: %s).",
			messagesAre(d.Pending), d.Group, f.kafka.State, f.kafka.MemberCount, cmp.Or(f.kafka.Protocol, "classic")),
		Remedy: remedy,
	}}
}
