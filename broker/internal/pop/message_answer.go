package pop

import (
	"context"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
)

// answerMessages turns a claim with key or message delivery into a response. It is nil if the partitions are gone.
func (svc *Service) answerMessages(ctx context.Context, job *dispatch.Claim) (*PopAnswer, error) {
	claimed := job.Messages()
	var ids []int64
	var runs [][]delivery.Delivered
	for rest := claimed.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Partition == rest[0].Partition {
			n++
		}
		ids = append(ids, rest[0].Partition)
		runs = append(runs, rest[:n])
		rest = rest[n:]
	}

	partitions, err := svc.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}

	out := &PopAnswer{Group: job.Call.Request().Group, Delivery: job.Set.Mode()}
	if job.Leased {
		out.Lease = job.Lease()
	}
	_, calm := svc.delivery.Group(job.Set.GroupRef()).NextDue()
	out.NothingWaits = calm && claimed.Drained

	var size int64
	for i, run := range runs {
		if p := partitions[ids[i]]; p != nil {
			out.Parts = append(out.Parts, messagePart(job.Queue, p, run))
			size += out.Parts[len(out.Parts)-1].size()
		}
	}
	if out.empty() {
		return nil, nil
	}

	svc.countDelivered(job.Queue, job.Call.Request(), out.Parts)
	out.handed = &handedOut{service: svc, bytes: size, group: job.Set.GroupRef(), claimed: claimed}
	svc.dispatcher.ReserveResponse(size)
	return out, nil
}

func messagePart(q *catalog.Queue, p *catalog.Partition, run []delivery.Delivered) PopPart {
	part := PopPart{
		Queue: q.Name, Partition: p.Name, PartitionID: p.WireID, Attempt: run[0].Attempt,
		Messages: make([]contract.Message, len(run)), Offsets: make([]int64, len(run)), Attempts: make([]int, len(run)),
	}
	for i, delivered := range run {
		part.Messages[i] = contract.Message(delivered.Content)
		part.Offsets[i] = delivered.Offset
		part.Attempts[i] = delivered.Attempt
		if delivered.Uncounted == 0 {
			continue
		}

		if part.Uncounted == nil {
			part.Uncounted = map[int]int{}
		}
		part.Uncounted[i] = delivered.Uncounted
	}
	return part
}
