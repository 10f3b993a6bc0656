package manage

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/pg"
	"waggle/pg/traces"
)

// TraceRequest is an event that a client attaches to a message. Data is validated JSON.
type TraceRequest struct {
	Tenant        uuid.UUID
	PartitionID   string
	TransactionID string
	// Group is empty for queue mode.
	Group     string
	EventType string
	Data      []byte
	// Names are labels by which the event can be found.
	Names []string
}

// ErrNoMessage says that there is no such message, or that it is not the tenant's.
var ErrNoMessage = errors.New("message not found")

// Trace stores a client's event for a message, and returns the event's ID. It checks only that the tenant owns the
// partition, because the message may have been removed.
func (svc *Service) Trace(ctx context.Context, req TraceRequest) (uuid.UUID, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()
	wire, err := uuid.Parse(req.PartitionID)
	if err != nil {
		return uuid.Nil, ErrNoMessage
	}
	partition, ok := svc.ids.OpenPartition(wire)
	if !ok {
		return uuid.Nil, ErrNoMessage
	}
	id, err := uuid.NewV7()
	if err != nil {
		return uuid.Nil, err
	}
	data, err := svc.encodeTrace(ctx, &req, partition, id)
	if err != nil {
		return uuid.Nil, err
	}
	group := contract.CleanText(req.Group)
	if group == "" {
		group = contract.QueueMode
	}
	text := contract.CleanText(req.TransactionID)
	hash := segment.HashOf(text)
	owned, err := traces.WriteTrace(ctx, svc.db, traces.NewTrace{
		ID: id, Tenant: req.Tenant, Partition: partition, TransactionHash: hash[:], TransactionID: text, Group: group,
		EventType: contract.CleanText(req.EventType), Data: data, Names: distinctTexts(req.Names),
	})
	if err == nil && !owned {
		err = ErrNoMessage
	}
	return id, contract.MarkUnreachable(err)
}

// encodeTrace returns the stored form of the trace's data, which is encrypted whenever a job's history would be.
func (svc *Service) encodeTrace(ctx context.Context, req *TraceRequest, partition int64, id uuid.UUID) ([]byte, error) {
	places, err := svc.db.MessagePlaces(ctx, req.Tenant, []int64{partition})
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}
	if len(places) == 0 {
		return nil, ErrNoMessage
	}

	stored, _ := options.Parse(places[0].Options) // unreadable options count as defaults, as in the catalog
	switch {
	case stored.EncryptionEnabled && !svc.keys.CanSeal():
		return nil, commit.ErrNoKey
	case stored.EncryptionEnabled || stored.EverEncrypted && svc.keys.CanSeal():
		return svc.keys.SealTrace(id, req.Data)
	}
	return req.Data, nil
}

// distinctTexts makes texts storable and drops empty and repeated ones.
func distinctTexts(texts []string) []string {
	out, seen := make([]string, 0, len(texts)), make(map[string]bool, len(texts))
	for _, text := range texts {
		if text = contract.CleanText(text); text != "" && !seen[text] {
			seen[text] = true
			out = append(out, text)
		}
	}
	return out
}
