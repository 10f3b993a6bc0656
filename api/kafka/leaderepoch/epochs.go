// Package leaderepoch presents the histories of the database as Kafka's leader epochs (KIP-320).
//
// A failover can take back records that a consumer has read, and give their offsets to others. The consumer names the
// epoch that it knows in each fetch, and is fenced once there is a newer one. It then asks where the epoch of its last
// record ends, and rewinds if it is beyond that offset.
//
// All partitions share the epochs. A record belongs to the last one that started before its append. Append times never
// fall within a partition, so neither do epochs. If the new server's clock is behind, an epoch seems to end early, and
// consumers repeat records.
package leaderepoch

import (
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/leaderepoch/store"
	"waggle/broker"
)

// None stands for an unknown epoch.
const None int32 = -1

// Epochs lists the known epochs, oldest first. It may be empty, and must not be modified.
type Epochs []store.Epoch

// Current returns the newest epoch, or None.
func (e Epochs) Current() int32 {
	if len(e) == 0 {
		return None
	}
	return e[len(e)-1].Number
}

// Check returns the error code for a request that takes the named epoch for the current one. Like None, zero is not
// checked: a client that leaves the field unset sends it, and works with a new topic in Kafka.
func (e Epochs) Check(named int32) int16 {
	switch {
	case named <= 0 || len(e) == 0 || named == e.Current():
		return 0
	case named < e.Current():
		return kerr.FencedLeaderEpoch.Code
	default:
		return kerr.UnknownLeaderEpoch.Code
	}
}

// At returns the epoch of a record with the given append time. The first epoch includes all earlier records.
func (e Epochs) At(appended time.Time) int32 {
	if len(e) == 0 {
		return None
	}

	later := sort.Search(len(e), func(i int) bool { return e[i].Start.After(appended) })
	return e[max(later-1, 0)].Number
}

// Ended reports whether an epoch is a past one of this database. Numbers below the first come from another cluster.
func (e Epochs) Ended(epoch int32) bool {
	return len(e) > 0 && epoch >= e[0].Number && epoch < e.Current()
}

// End returns the highest known epoch up to the given one, and when it ended. The time is zero for the current epoch.
// As in Kafka, an epoch before the first ends where that starts, and one after the current is None.
func (e Epochs) End(epoch int32) (known int32, ended time.Time) {
	if len(e) == 0 {
		return max(epoch, None), time.Time{} // None would reset a consumer that has its epoch from another broker
	}
	if epoch < 0 || epoch > e.Current() {
		return None, time.Time{}
	}

	later := sort.Search(len(e), func(i int) bool { return e[i].Number > epoch })
	switch later {
	case len(e):
		return epoch, time.Time{}
	case 0:
		return epoch, e[0].Start
	default:
		return e[later-1].Number, e[later].Start
	}
}

// Cut shortens a fetched log to the records of its first epoch, which it returns.
func (e Epochs) Cut(log *broker.TopicLog) int32 {
	if len(log.Runs) == 0 && log.Next < log.High {
		return None // records of any epoch may follow the removed ones
	}
	if len(log.Runs) == 0 {
		return e.Current()
	}

	epoch := e.At(log.Runs[0].CreatedAt)
	if epoch == e.Current() {
		return epoch
	}

	// Removed records after the last run are left out too, because they may be of a later epoch.
	runs := sort.Search(len(log.Runs), func(i int) bool { return e.At(log.Runs[i].CreatedAt) > epoch })
	last := log.Runs[runs-1]
	log.Runs = log.Runs[:runs]
	log.Next = last.Base + int64(last.Segment.Len())
	return epoch
}
