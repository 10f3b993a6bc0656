package dashboard

import (
	"fmt"
	"strconv"
	"strings"

	"waggle/client"
)

// sqsGroup is the consumer group of SQS consumers.
const sqsGroup = "sqs"

// showProtocols adds what Kafka and SQS clients see of a group, if any use it.
func (v *visit) showProtocols(queue, group string) {
	protocols, err := v.client.Admin().GroupProtocols(v.ctx, group, queue)
	if !v.ok(err) {
		return
	}

	if protocols.Kafka != nil {
		v.showKafkaMembers(protocols.Kafka)
	}
	if counts := protocols.SQS; counts != nil {
		s := v.section("SQS messages", "#Visible", "#In flight", "#Delayed")
		s.add(number(counts.Visible), number(counts.InFlight), number(counts.Delayed))
	}
}

func (v *visit) showKafkaMembers(group *client.KafkaMembership) {
	v.Stats = append(v.Stats, stat{"Kafka state", kafkaState(group.State)}, stat{"Kafka protocol", group.Protocol})

	title := "Kafka members: " + number(group.MemberCount).Text
	if shown := len(group.Members); int64(shown) < group.MemberCount {
		title = fmt.Sprintf("Kafka members: the oldest %d of %s", shown, number(group.MemberCount).Text)
	}
	s := v.section(title, "Client ID", "Host", "Partitions", "Last heartbeat", "Member ID", "Instance ID").
		orElse("None. Clients that assign partitions to themselves do not become members.", "")

	for _, m := range group.Members {
		s.add(text(shorten(m.ClientID, 200)), text(m.Host), text(partitionList(m.Partitions)), moment(&m.SeenAt),
			preview([]byte(m.ID)), text(shorten(m.InstanceID, 200)))
	}
}

// kafkaState returns one word for both phases of a rebalance.
func kafkaState(state string) string {
	if strings.HasSuffix(state, "Rebalance") {
		return "Rebalancing"
	}
	return state
}

// partitionList writes consecutive partitions as ranges, as in "0–3, 7".
func partitionList(partitions []int32) string {
	var parts []string
	for i := 0; i < len(partitions); i++ {
		first := i
		for i+1 < len(partitions) && partitions[i+1] == partitions[i]+1 {
			i++
		}

		part := strconv.Itoa(int(partitions[first]))
		if i > first {
			part += "–" + strconv.Itoa(int(partitions[i]))
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}
