package client

import (
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/compact"
)

// minCompactMessage bounds what a response can make the client allocate.
const minCompactMessage = 25

// readCompactPop decodes a pop response. The payloads share the body's memory.
func readCompactPop(body []byte) (*PopAnswer, error) {
	return readCompactLease(&compact.Reader{Rest: body}, "", false, false)
}

// readCompactPopV2 does the same for versions 2 and 3. ackResults is a JSON array, or empty after a plain pop.
func readCompactPopV2(body []byte, isV3 bool) (got *PopAnswer, ackResults []byte, err error) {
	r := compact.Reader{Rest: body}
	ackResults = r.Field()
	delivery := DeliveryMode(r.Field())

	got, err = readCompactLease(&r, delivery, true, isV3)
	return got, ackResults, err
}

// readCompactLease reads the part that the versions share.
func readCompactLease(r *compact.Reader, delivery DeliveryMode, isV2, isV3 bool) (*PopAnswer, error) {
	got := &PopAnswer{LeaseID: uuid.UUID(r.ID()).String(), Group: string(r.Field()), Delivery: delivery}
	got.Messages = make([]Message, 0, min(r.Number(), uint64(len(r.Rest)/minCompactMessage)))
	var texts textArena
	for ; len(r.Rest) > 0; got.PartitionsClaimed++ {
		got.Queue = string(r.Field())
		m := Message{Partition: string(r.Field()), PartitionID: uuid.UUID(r.ID()).String(), LeaseID: got.LeaseID, Group: got.Group}
		if got.PartitionsClaimed == 0 {
			got.Partition, got.PartitionID = m.Partition, m.PartitionID
		}
		for n := r.Number(); n > 0 && r.Err == nil; n-- {
			if delivery != "" {
				m.Offset = int64(r.Number())
			}
			m.ID, m.TransactionID = texts.keepUUID(r.ID()), texts.keep(r.Field())
			m.TraceID, m.ProducerSub = texts.keep(r.Field()), texts.keep(r.Field())
			m.CreatedAt, m.DeliveryAttempt, m.SchemaVersion = time.UnixMicro(int64(r.Number())).UTC(), int(r.Number()), uint32(r.Number())
			for m.Key, m.Headers = texts.keep(r.Field()), nil; r.Number() == 1; {
				if m.Headers == nil {
					m.Headers = map[string]string{}
				}
				name := string(r.Field())
				m.Headers[name] = string(r.Field())
			}
			if isV2 {
				readCompactWire(r, &m)
			} else {
				m.Data = r.Field()
			}
			if isV3 {
				m.UncountedAttempts = int(r.Number())
			}
			got.Messages = append(got.Messages, m)
		}
	}
	return got, r.Err
}
