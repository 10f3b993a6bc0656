package pop

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
)

// PopAnswer is the response to a pop. It has at least one part, unless the pop or its group conflates. Call Release
// once it has been written.
type PopAnswer struct {
	// Lease is the zero UUID with AutoAck.
	Lease uuid.UUID
	Group string
	Parts []PopPart
	// Conflation says that each part holds only the newest message of its partition, ConflationConflict that the
	// request said otherwise of the group than what is stored.
	Conflation         bool
	ConflationConflict bool
	// Paused says that there is nothing because pops are paused; only conflating pops are told.
	Paused bool
	// Autopilot is set where the autopilot has chosen.
	Autopilot *dispatch.Piloted
	// Delivery is PerKey or PerMessage, and empty for partition delivery.
	Delivery contract.Delivery
	// NothingWaits says that no other message of such a group was known to wait, for a consumer, its key or a limit.
	NothingWaits bool
	// Waited is a lower bound for the time from the pop's arrival to the start of its lease.
	Waited time.Duration

	handed *handedOut
}

func (a *PopAnswer) empty() bool { return a == nil || len(a.Parts) == 0 }

// PopPart has the messages of one partition, in offset order.
type PopPart struct {
	Queue     string
	Partition string
	// PartitionID names the partition in acks.
	PartitionID uuid.UUID
	// Attempt is the delivery number of the first Repeated messages. The others are delivered for the first time.
	Attempt  int
	Repeated int
	Messages []contract.Message
	// Offsets and Attempts have one entry for each message with key or message delivery, and are nil otherwise.
	Offsets  []int64
	Attempts []int
	// Uncounted has, by the index of a message, the number of its earlier deliveries that did not end in a failed ack,
	// such as snoozes. It omits zeros, and is nil with partition delivery.
	Uncounted map[int]int
}

// AttemptOf returns which delivery it is of the message at the index.
func (p *PopPart) AttemptOf(i int) int {
	if p.Attempts != nil {
		return p.Attempts[i]
	}
	if i < p.Repeated {
		return p.Attempt
	}
	return 1
}
