package host

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker"
	"waggle/feature/connector/host/store"
	"waggle/pg"
)

const defaultDedupWindowDays = 7

var errSeen = errors.New("some idempotency keys have been seen")

// enqueue appends the messages whose keys are new, in order, and returns their number. The keys commit with the messages.
func (s *source) enqueue(ctx context.Context, received []arrival) (int, error) {
	env, tenant := s.host.env, cmp.Or(s.config.Tenant, broker.DefaultTenant)
	window := time.Duration(cmp.Or(s.config.DedupWindowDays, defaultDedupWindowDays)) * 24 * time.Hour
	var digests []store.Digest
	messages := map[store.Digest]broker.Accepted{}
	for _, r := range received {
		item, err := s.pushItem(r)
		if err != nil {
			return 0, err
		}
		digest := store.DigestOf(tenant, s.name, r.Key)
		if _, repeated := messages[digest]; !repeated {
			digests, messages[digest] = append(digests, digest), broker.Accepted{PushItem: item, Tenant: tenant}
		}
	}
	for len(digests) > 0 {
		var fresh []store.Digest
		request := broker.AppendRequest{Claim: func(ctx context.Context, tx *pg.BundleTx) (err error) {
			if fresh, err = store.Record(ctx, tx.Tx(), digests, window); err == nil && len(fresh) < len(digests) {
				return errSeen
			}
			return err
		}}
		request.IgnoreSizeLimit = received[0].spooled
		for _, digest := range digests {
			request.Messages = append(request.Messages, messages[digest])
		}
		if err := env.Broker.Append(ctx, request); !errors.Is(err, errSeen) {
			return len(digests), err
		}
		digests = slices.DeleteFunc(digests, func(d store.Digest) bool { return !slices.Contains(fresh, d) })
	}
	return 0, nil
}

// ExpireKeys is the leader job that removes the idempotency keys whose window has passed.
func (h *Host) ExpireKeys(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced)
}
