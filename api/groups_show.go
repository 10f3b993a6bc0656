package api

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
)

// defaultLagging is the age in seconds from which on GET /api/v1/consumer-groups/lagging shows a partition.
const defaultLagging = 3600

// listGroups is GET /api/v1/consumer-groups: a bare array.
func (s *groupHandlers) listGroups(x *web.Exchange) {
	groups, err := s.readGroups(x.Context(), x.Tenant, parseQuery(x.R.URL.RawQuery).loose("queue"))
	if err != nil {
		x.FailBroker("list consumer groups failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		return appendList(dst, "", groups, appendGroupSummary)
	})
}

// readGroups returns the groups of a queue, or of all queues if the name is empty.
func (s *groupHandlers) readGroups(ctx context.Context, tenant uuid.UUID, queue string) ([]admin.Group, error) {
	if queue == "" {
		return s.reader.Groups(ctx, tenant)
	}
	if checkName("queue", queue) != nil { // no such queue can exist
		return nil, nil
	}
	return s.reader.QueueGroups(ctx, tenant, queue)
}

func appendGroupSummary(dst []byte, group *admin.Group) []byte {
	dst = appendField(dst, `{"name":`, group.Name)
	dst = appendField(dst, `,"topics":[`, group.Queue)
	dst = appendField(dst, `],"queueName":`, group.Queue)
	dst = appendCount(dst, `,"members":`, group.Cursors)
	dst = appendCount(dst, `,"partitionCursors":`, group.Cursors)
	dst = appendCount(dst, `,"partitionsWithLag":`, group.Behind)
	dst = appendCount(dst, `,"totalLag":`, group.Lag)
	dst = appendCount(dst, `,"maxTimeLag":`, wholeSeconds(group.TimeLag))
	if group.DueLag != nil {
		dst = appendCount(dst, `,"maxDueLag":`, wholeSeconds(*group.DueLag))
	}
	if group.PendingReplays > 0 {
		dst = appendCount(dst, `,"pendingReplays":`, group.PendingReplays)
	}
	dst = appendField(dst, `,"state":`, string(group.State))
	dst = appendOptional(dst, `,"storage":"segments","subscriptionMode":`, group.Mode)
	dst = appendMoment(dst, `,"subscriptionTimestamp":`, group.StartAt)
	dst = appendMoment(dst, `,"subscriptionCreatedAt":`, group.RegisteredAt)
	dst = appendFlag(dst, `,"conflation":`, group.Conflation)
	return append(appendListedSettings(dst, group.Settings), '}')
}

// appendListedSettings adds "settings" to an open, non-empty JSON object.
func appendListedSettings(dst []byte, settings admin.GroupSettings) []byte {
	dst = jsonwire.AppendString(append(dst, `,"settings":{"delivery":`...), settings.Delivery)
	dst = appendCount(dst, `,"maxInFlight":`, int64(settings.MaxInFlight))
	dst = strconv.AppendFloat(append(dst, `,"ratePerSecond":`...), settings.RatePerSecond, 'f', -1, 64)
	dst = strconv.AppendBool(append(dst, `,"paused":`...), settings.Paused)
	if !settings.Topics.IsZero() {
		dst = appendStrings(dst, `,"topics":`, settings.Topics.Patterns())
	}
	if settings.Filter != "" {
		dst = jsonwire.AppendString(append(dst, `,"filter":`...), settings.Filter)
	}
	return append(appendJobSettings(dst, settings), '}')
}

// appendJobSettings leaves out those that are at their default.
func appendJobSettings(dst []byte, settings admin.GroupSettings) []byte {
	if settings.MaxOpen > 0 {
		dst = appendCount(dst, `,"maxOpen":`, int64(settings.MaxOpen))
	}
	if settings.Fair {
		dst = append(dst, `,"fair":true`...)
	}
	if settings.MaxInFlightPerPartition > 0 {
		dst = appendCount(dst, `,"maxInFlightPerPartition":`, int64(settings.MaxInFlightPerPartition))
	}
	if settings.HistorySeconds > 0 {
		dst = appendCount(dst, `,"historySeconds":`, int64(settings.HistorySeconds))
	}
	return dst
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

// listLagging is GET /api/v1/consumer-groups/lagging: a bare array with keys in snake case. Who holds a lease and when
// somebody last consumed is not recorded.
func (s *groupHandlers) listLagging(x *web.Exchange) {
	behind := min(parseQuery(x.R.URL.RawQuery).looseNumber("minLagSeconds", defaultLagging), math.MaxInt32)
	lagging, err := s.reader.Lagging(x.Context(), x.Tenant, time.Duration(behind)*time.Second)
	if err != nil {
		x.FailBroker("list lagging partitions failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		return appendList(dst, "", lagging, appendLagging)
	})
}

func appendLagging(dst []byte, at *admin.Lagging) []byte {
	dst = appendField(dst, `{"consumer_group":`, at.Group)
	dst = appendField(dst, `,"queue_name":`, at.Queue)
	dst = appendField(dst, `,"partition_name":`, at.Partition)
	dst = appendID(dst, `,"partition_id":`, at.PartitionID)
	dst = appendCount(dst, `,"worker_id":null,"offset_lag":`, at.Lag)
	dst = appendCount(dst, `,"time_lag_seconds":`, wholeSeconds(at.TimeLag))
	dst = append(dst, `,"lag_hours":`...)
	dst = strconv.AppendFloat(dst, math.Round(at.TimeLag.Hours()*100)/100, 'f', -1, 64)
	dst = appendTime(dst, `,"oldest_unconsumed_at":`, &at.Oldest)
	return append(dst, `,"last_consumed_at":null}`...)
}

// describeGroup is GET /api/v1/consumer-groups/:group: an object keyed by queue.
func (s *groupHandlers) describeGroup(x *web.Exchange) {
	queues, err := s.reader.Group(x.Context(), x.Tenant, x.Names[0])
	if err != nil {
		x.FailBroker("describe consumer group failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, '{')
		for i := range queues {
			dst = appendSeparator(dst, i)
			dst = jsonwire.AppendString(dst, queues[i].Queue)
			dst = appendFlag(dst, `:{"conflation":`, queues[i].Conflation)
			dst = appendList(dst, `,"partitions":`, queues[i].Partitions, appendGroupPartition)
			dst = appendListedSettings(dst, queues[i].Settings)
			if kafka := queues[i].Kafka; kafka != nil {
				dst = jsonwire.AppendString(append(dst, `,"kafka":{"state":`...), kafka.State)
				dst = appendField(dst, `,"protocol":`, kafka.Protocol)
				dst = append(appendCount(dst, `,"members":`, kafka.Members), '}')
			}
			dst = append(dst, '}')
		}
		return append(dst, '}')
	})
}

func appendGroupPartition(dst []byte, at *admin.GroupPartition) []byte {
	dst = appendField(dst, `{"partition":`, at.Partition)
	dst = appendCount(dst, `,"workerId":null,"lastConsumedAt":null,"totalConsumed":`, at.Consumed)
	dst = appendCount(dst, `,"offsetLag":`, at.Lag)
	dst = appendCount(dst, `,"timeLagSeconds":`, wholeSeconds(at.TimeLag))
	if at.Uncommitted {
		dst = append(dst, `,"uncommitted":true`...)
	}
	dst = append(dst, `,"leaseActive":`...)
	return append(strconv.AppendBool(dst, at.LeaseActive), '}')
}

// showDepth is GET /api/v1/resources/queues/:queue/depth.
func (s *groupHandlers) showDepth(x *web.Exchange) {
	group := parseQuery(x.R.URL.RawQuery).loose("group")
	var depth *admin.Depth
	if name := x.Names[0]; checkName("queue", name) == nil { // no other name can exist
		asked := group
		if asked == "" {
			asked = broker.QueueMode
		}
		var err error
		if depth, err = s.reader.Depth(x.Context(), x.Tenant, name, asked); err != nil {
			x.FailBroker("measure depth failed", err)
			return
		}
	}
	if depth == nil {
		x.Fail(http.StatusNotFound, "Queue not found", "")
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte { return appendDepth(dst, x.Names[0], group, depth) })
}

func appendDepth(dst []byte, queue, group string, depth *admin.Depth) []byte {
	effectivePending, effectiveReady := depth.Pending, depth.Pending-depth.Processing
	if depth.Conflation { // only the newest of each partition will be given out
		effectivePending, effectiveReady = depth.PartitionsPending, depth.PartitionsReady
	}
	dst = appendField(dst, `{"queue":`, queue)
	dst = appendOptional(dst, `,"group":`, group)
	dst = appendDepthOf(dst, depth.Pending, depth.Processing)
	dst = appendCount(dst, `,"partitionsPending":`, depth.PartitionsPending)
	dst = appendCount(dst, `,"partitionsReady":`, depth.PartitionsReady)
	dst = appendFlag(dst, `,"conflation":`, depth.Conflation)
	dst = appendCount(dst, `,"effectivePending":`, effectivePending)
	dst = appendCount(dst, `,"effectiveReady":`, effectiveReady)
	dst = appendObjects(dst, `,"partitions":`, len(depth.Partitions), func(dst []byte, i int) []byte {
		partition := &depth.Partitions[i]
		dst = appendField(dst, `"partition":`, partition.Partition)
		return appendDepthOf(dst, partition.Pending, partition.Processing)
	})
	return append(dst, '}')
}

func appendDepthOf(dst []byte, pending, processing int64) []byte {
	dst = appendCount(dst, `,"pending":`, pending)
	dst = appendCount(dst, `,"processing":`, processing)
	return appendCount(dst, `,"ready":`, pending-processing)
}
