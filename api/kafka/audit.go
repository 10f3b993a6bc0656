package kafka

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group"
	"waggle/api/kafka/group/store"
	"waggle/internal/domain/audit"
)

// maxStandaloneGroups bounds conn.standalone. Every commit to a further group counts as the first.
const maxStandaloneGroups = 64

// audited returns the context for an administrative request.
func (s *Server) audited(ctx context.Context, c *call) context.Context {
	return audit.WithActor(ctx, s.env.Audit, audit.Actor{Subject: c.subject, Address: c.host, Via: audit.Kafka})
}

// mayResetOffsets tells a tool that resets offsets from a consumer without membership, which sends the same request. A
// tool commits once, or has the client ID of an admin client.
func (c *call) mayResetOffsets(request *kmsg.OffsetCommitRequest) bool {
	if request.MemberID != "" {
		return false
	}

	isConsumer := strings.HasPrefix(c.clientID, "consumer-") // Java's default, which continues with the group's name
	isAdmin := !isConsumer && strings.Contains(strings.ToLower(c.clientID), "admin")
	return !c.conn.standalone[request.Group] || isAdmin
}

// noteStandalone follows a commit from outside the group that has succeeded.
func (c *conn) noteStandalone(name string) {
	if c.standalone == nil {
		c.standalone = map[string]bool{}
	}
	if len(c.standalone) < maxStandaloneGroups {
		c.standalone[strings.Clone(name)] = true
	}
}

// commitAudited commits offsets. If that may be a reset, it records an entry for each topic whose offsets change.
func (h *groupHandlers) commitAudited(ctx context.Context, c *call, request *kmsg.OffsetCommitRequest, key group.Key,
	offsets map[group.Partition]group.Offset,
) map[group.Partition]error {
	who := groupIdentity(request.MemberID, request.InstanceID)
	if h.server.env.Audit == nil || !c.mayResetOffsets(request) {
		return h.coordinator.Commit(ctx, key, who, request.Generation, offsets)
	}

	var topics []string
	for _, topic := range request.Topics {
		topics = append(topics, topic.Topic)
	}
	stored, _ := h.coordinator.Offsets(ctx, key, topics) // the entries then lack the old offsets

	results := h.coordinator.Commit(ctx, key, who, request.Generation, offsets)
	for topic, reset := range resetsOf(stored, offsets, results) {
		c.conn.noteStandalone(request.Group)
		audit.Record(h.server.audited(ctx, c), audit.Change{
			Tenant: key.Tenant, Action: "group.set-offsets", Queue: topic, Target: key.Name,
			Old: reset.before, New: reset.after, Outcome: reset.outcome,
		})
	}
	return results
}

// offsetReset holds a group's offsets in one topic, by partition.
type offsetReset struct {
	before, after audit.Values
	outcome       audit.Outcome
}

// resetsOf returns the offsets that a commit has not refused, by topic.
func resetsOf(stored []store.Offset, offsets map[group.Partition]group.Offset, results map[group.Partition]error,
) map[string]*offsetReset {
	before := map[group.Partition]int64{}
	for _, offset := range stored {
		before[group.Partition{Topic: offset.Topic, Number: offset.Partition}] = offset.Offset
	}

	resets := map[string]*offsetReset{}
	for partition, offset := range offsets {
		inDoubt := errors.Is(results[partition], audit.ErrUnknownOutcome)
		if results[partition] != nil && !inDoubt {
			continue
		}

		reset := resets[partition.Topic]
		if reset == nil {
			reset = &offsetReset{before: audit.Values{}, after: audit.Values{}}
			resets[partition.Topic] = reset
		}
		if inDoubt {
			reset.outcome = audit.Unknown
		}

		name := "partition " + strconv.Itoa(int(partition.Number))
		reset.after[name] = offset.Offset
		if old, found := before[partition]; found {
			reset.before[name] = old
		}
	}
	return resets
}
