package dashboard

import (
	"cmp"
	"fmt"
	"slices"

	"waggle/client"
	"waggle/internal/lib/readable"
)

const maxShownPartitions = 50

// partitionTable lists the partitions in which a group is furthest behind.
func (v *visit) partitionTable(d *client.Delivery) {
	shown := slices.Clone(d.Partitions)
	slices.SortFunc(shown, func(a, b client.DeliveryPartition) int {
		return cmp.Or(cmp.Compare(b.Pending, a.Pending), readable.Compare(a.Partition, b.Partition))
	})
	shown = shown[:min(len(shown), maxShownPartitions)]
	title := fmt.Sprintf("Partitions: %d of %s, by pending messages of %s",
		len(shown), number(d.PartitionCount).Text, groupName(d.Group))

	columns := []string{"#Next offset", "#End offset", "#Retries", "Oldest pending", "Leased until", "Consumer"}
	cells := leasedPartitionCells
	if leasesMessages(d.Settings) {
		columns = []string{"#Leased", "#Not read yet", "#Oldest offset", "#End offset", "Oldest pending"}
		cells = openPartitionCells
	}

	columns = append([]string{"Partition", "#Pending"}, columns...)
	if d.Subscription != nil {
		columns = append(columns, "Action")
	}
	s := v.section(title, columns...).orElse("A push creates its partition:", pushCommand)

	for i := range shown {
		p := &shown[i]
		name := link(p.Partition, href("messages", "queue", d.Queue, "partition", p.Partition))
		row := append([]cell{name, number(p.Pending)}, cells(p)...)
		if d.Subscription != nil {
			row = append(row, v.button("seek", "queue", d.Queue, "group", d.Group, "partition", p.Partition))
		}
		s.add(row...)
	}
}

// leasedPartitionCells describes a partition of a group with partition delivery.
func leasedPartitionCells(p *client.DeliveryPartition) []cell {
	lease := cmp.Or(p.Lease, &client.DeliveryLease{})
	consumer := cmp.Or(lease.Consumer, &client.LeaseConsumer{})

	// As text, the times may wrap, which leaves room for the action.
	oldest, until := text(moment(p.OldestAt).Text), text(moment(&lease.ExpiresAt).Text)
	return []cell{
		number(p.Next), number(p.End), number(p.Retries), oldest, until,
		text(cmp.Or(consumer.ForwardedFor, consumer.Address)),
	}
}

// openPartitionCells describes a partition of a group with key or message delivery.
func openPartitionCells(p *client.DeliveryPartition) []cell {
	return []cell{
		number(p.Processing), number(max(p.End-p.NextUnread, 0)), number(p.Next), number(p.End), moment(p.OldestAt),
	}
}
