package pg

import "github.com/google/uuid"

// ClaimSQSDigests records the message of each deduplication digest for a number of seconds. It returns the digests that
// an earlier message still holds, with the ID of that message.
func (t *BundleTx) ClaimSQSDigests(queue int64, messages map[uuid.UUID]uuid.UUID, seconds int,
) (map[uuid.UUID]uuid.UUID, error) {
	var digests, ids [][16]byte
	for digest, id := range messages {
		digests = append(digests, digest)
		ids = append(ids, id)
	}

	taken := map[uuid.UUID]uuid.UUID{}
	var digest, holder [16]byte
	columns := []any{&digest, &holder}
	err := forEach(t.ctx, t.conn, "claim_sqs_digests", []any{queue, digests, ids, seconds}, columns, func() error {
		if messages[digest] != holder {
			taken[digest] = holder
		}
		return nil
	})
	return taken, err
}
