package manage

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// replayQueue returns where a dead letter is replayed to. That of a destination goes to its retry queue, which no other
// group consumes.
func (svc *Service) replayQueue(ctx context.Context, tenant uuid.UUID, letter *pg.ListedDeadLetter) (string, error) {
	suffix := ".retry." + letter.Group
	if !strings.HasPrefix(letter.Group, contract.DestinationGroup) || strings.HasSuffix(letter.Queue, suffix) {
		return letter.Queue, nil
	}
	// Only a running destination creates that queue. An ordinary group with such a name keeps the ordinary replay.
	q, err := svc.catalog.Find(ctx, catalog.QueueKey{Tenant: tenant, Name: letter.Queue + suffix})
	if q == nil {
		return letter.Queue, err
	}
	if letter.Sealed {
		_, err = svc.Configure(ctx, ConfigureRequest{
			Tenant: tenant, Queue: q.Name, Options: map[string]any{"encryptionEnabled": true},
		})
	}
	return q.Name, err
}
