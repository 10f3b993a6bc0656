package tenantledger

import (
	"fmt"
	"maps"
	"slices"
)

// fault is a kind of broken promise.
type fault string

const (
	crossedTenants    fault = "read by another tenant"
	crossedQueues     fault = "read from another queue"
	crossedPartitions fault = "read from another partition"
	lostPush          fault = "acknowledged but not stored"
	wrongOffset       fault = "not at the offset that the broker named"
	staleRead         fault = "read after the restore removed it"
	storedTwice       fault = "stored twice"
	differentLogs     fault = "brokers return different logs"
	neverDelivered    fault = "never delivered"
	nothingRemoved    fault = "the database did not go back"
)

// findings holds the evidence of each fault.
type findings map[fault][]string

func (f findings) add(kind fault, format string, args ...any) {
	f[kind] = append(f[kind], fmt.Sprintf(format, args...))
}

// crossing returns the boundary that the message crossed, or an empty string.
func (r read) crossing() fault {
	switch owner := r.message.place; {
	case owner.Tenant != r.from.Tenant:
		return crossedTenants
	case owner.Queue != r.from.Queue:
		return crossedQueues
	case owner.Partition != r.from.Partition && owner.Partition != "" && r.from.Partition != "":
		return crossedPartitions
	default:
		return ""
	}
}

// mustSurvive reports whether the push is in the backup or came after the restore.
func (p push) mustSurvive() bool { return p.ended == beforeBackup || p.began == afterRestore }

// removed reports whether the push came wholly between the backup and the restore.
func (p push) removed() bool { return p.began == afterBackup && p.ended == afterBackup }

// audit returns every broken promise. It needs the final logs, and a function that names a queue's groups.
func (h *history) audit(groupsOf func(place) []string) findings {
	found := findings{}
	for _, missing := range h.undelivered(groupsOf) {
		found.add(neverDelivered, "%s to group %s", missing.message, missing.group)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.auditLogs(found)
	offsets := h.storedOffsets()
	h.auditPushes(found, offsets)
	h.auditReads(found, offsets)
	return found
}

// storedOffsets returns the messages that the final logs hold in their own partitions.
func (h *history) storedOffsets() map[message]int64 {
	offsets := map[message]int64{}
	for partition, byBroker := range h.logs {
		for _, log := range byBroker {
			for offset, m := range log {
				if (read{message: m, from: partition}).crossing() == "" {
					offsets[m] = int64(offset)
				}
			}
		}
	}
	return offsets
}

func (h *history) auditLogs(found findings) {
	for partition, byBroker := range h.logs {
		brokers := slices.Sorted(maps.Keys(byBroker))
		first := byBroker[brokers[0]]
		for _, other := range brokers[1:] {
			if !slices.Equal(first, byBroker[other]) {
				found.add(differentLogs, "%s: %s has %v, and %s has %v",
					partition, brokers[0], first, other, byBroker[other])
			}
		}

		for offset, m := range first {
			if slices.Index(first, m) != offset {
				found.add(storedTwice, "%s, again at offset %d", m, offset)
			}
		}
	}
}

func (h *history) auditPushes(found findings, offsets map[message]int64) {
	wentBack := false
	for m, p := range h.pushes {
		offset, stored := offsets[m]
		switch {
		case m.Partition == "":
			// The broker chose the partition, whose log may be unread. The message must still be delivered.
		case p.removed() && !stored:
			wentBack = true
		case p.mustSurvive() && !stored:
			found.add(lostPush, "%s, by %s", m, p.request)
		case p.mustSurvive() && p.offset != noOffset && p.offset != offset:
			found.add(wrongOffset, "%s is at %d, not %d, by %s", m, offset, p.offset, p.request)
		}
	}

	if !wentBack {
		found.add(nothingRemoved, "every push between the backup and the restore is still stored")
	}
}

func (h *history) auditReads(found findings, offsets map[message]int64) {
	for r := range h.reads {
		offset, stored := offsets[r.message]
		gone := h.pushes[r.message].removed() || !stored && r.message.Partition != ""
		switch {
		case r.crossing() != "":
			found.add(r.crossing(), "%s, from %s by %s; written by %s",
				r.message, r.from, r.request, h.writerOf(r.message))
		case r.began != afterRestore:
			// It may have come from either history.
		case gone:
			found.add(staleRead, "%s, by %s; written by %s", r.message, r.request, h.writerOf(r.message))
		case stored && r.offset != noOffset && r.offset != offset:
			found.add(wrongOffset, "%s is at %d, not %d, by %s", r.message, offset, r.offset, r.request)
		}
	}
}

func (h *history) writerOf(m message) string {
	p, acknowledged := h.pushes[m]
	if !acknowledged {
		return "an unacknowledged request"
	}
	return p.String()
}

// undelivered returns what groups have yet to receive, of the final logs and of the pushes that must survive.
func (h *history) undelivered(groupsOf func(place) []string) (missing []delivery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	owed := h.storedOffsets()
	for m, p := range h.pushes {
		if p.mustSurvive() {
			owed[m] = p.offset
		}
	}

	for m := range owed {
		for _, group := range groupsOf(m.place) {
			if d := (delivery{m, group}); !h.deliveries[d] {
				missing = append(missing, d)
			}
		}
	}
	return missing
}

// summary counts the acknowledged pushes and the reads that began after the restore, by kind of request.
func (h *history) summary() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts := map[string]int{}
	for _, p := range h.pushes {
		if p.began == afterRestore {
			counts[p.kind]++
		}
	}
	for r := range h.reads {
		if r.began == afterRestore {
			counts[r.kind]++
		}
	}
	return counts
}
