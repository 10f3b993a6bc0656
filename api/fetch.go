package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	maxFetchEntries   = 1024
	defaultFetchBytes = 1 << 20
	maxFetchBytes     = 8 << 20
	maxFetchWait      = 30_000
	maxChangedEntries = 64
	maxChangedLimit   = 1000
	// maxFetchMillis is the end of the year 9999. It also refuses a time in microseconds.
	maxFetchMillis = 253_402_300_799_999
)

// fetchHandlers serves reads by offset.
type fetchHandlers struct {
	plane       DataPlane
	strictQueen bool
}

// fetch is POST /api/v1/fetch: reads by offset, which move no cursor. Pop maintenance does not concern it.
func (s *fetchHandlers) fetch(x *web.Exchange) {
	request, ok := parseBody(x, readFetch)
	if !ok {
		return
	}
	for i := range request.Entries {
		if !x.May(grant.ToFetch(request.Entries[i].Queue)) {
			return
		}
	}
	request.Tenant = x.Tenant
	answers, release, err := s.plane.Fetch(x.Context(), request)
	if err != nil {
		x.FailBroker("fetch failed", err)
		return
	}
	defer release()

	withIDs := x.R.URL.RawQuery != "" && parseQuery(x.R.URL.RawQuery).looseFlag("ids")
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, `{"entries":[`...)
		for i := range answers {
			dst = appendSeparator(dst, i)
			dst = s.appendFetched(dst, &request.Entries[i], &answers[i], withIDs)
		}
		return append(dst, `]}`...)
	})
}

func (s *fetchHandlers) appendFetched(
	dst []byte, entry *broker.FetchEntry, answer *broker.Fetched, withIDs bool,
) []byte {
	dst = appendField(dst, `{"queue":`, entry.Queue)
	dst = appendField(dst, `,"partition":`, entry.Partition)
	dst = append(dst, `,"records":[`...)
	for i := range answer.Records {
		dst = appendSeparator(dst, i)
		record := &answer.Records[i]
		dst = appendRecord(dst, record.Offset, &record.Message, withIDs)
		if s.strictQueen {
			dst = jsonwire.AppendMicros(append(dst, `,"ts":`...), record.CreatedAt)
		} else {
			dst = appendCount(dst, `,"ts":`, record.CreatedAt.UnixMilli())
		}
		dst = append(dst, '}')
	}
	dst = appendCount(dst, `],"highWatermark":`, answer.High)
	dst = appendCount(dst, `,"logStartOffset":`, answer.Start)

	// Without this field, a reader continues after the last record, or repeats its offset.
	implied := entry.Offset
	if n := len(answer.Records); n > 0 {
		implied = answer.Records[n-1].Offset + 1
	}
	if answer.Next > implied || answer.Problem == broker.LogDiverged {
		dst = appendCount(dst, `,"nextOffset":`, answer.Next)
	}
	if entry.Verify {
		dst = appendCount(dst, `,"lastTs":`, answer.LastMillis)
	}
	dst = web.AppendCause(dst, answer.Cause)
	return appendProblem(dst, answer.Problem)
}

// appendRecord opens the object of a record, which still lacks its time.
func appendRecord(dst []byte, offset int64, message *broker.Message, withID bool) []byte {
	dst = appendCount(dst, `{"offset":`, offset)
	if withID {
		dst = appendID(dst, `,"id":`, message.ID)
	}
	dst = appendField(dst, `,"transactionId":`, message.TransactionID)
	dst = append(dst, `,"payload":`...)
	dst = appendData(dst, message.Metadata, message.Payload)
	return appendMetadata(dst, message.Metadata)
}

// appendProblem ends the object of an entry.
func appendProblem(dst []byte, problem broker.FetchProblem) []byte {
	if problem != "" {
		dst = appendField(dst, `,"error":`, string(problem))
	}
	return append(dst, '}')
}

// readEntries checks the body strictly and returns its fields and those of its entries. No entries are none.
func readEntries(data []byte, limit int) (body object, entries []object, err error) {
	body, err = bodyObject(data)
	if err != nil {
		return nil, nil, err
	}
	raw := body["entries"]
	if raw == nil || string(raw) == "null" {
		return body, nil, nil
	}
	items, ok := arrayOf(raw, limit)
	if !ok {
		return nil, nil, errors.New("entries must be an array")
	}
	if len(items) > limit {
		return nil, nil, tooMany("entries", limit)
	}
	entries = make([]object, len(items))
	for i, item := range items {
		if entries[i], ok = objectOf(item); !ok {
			return nil, nil, fmt.Errorf("entries[%d] must be an object", i)
		}
	}
	return body, entries, nil
}

func readFetch(data []byte) (request broker.FetchRequest, err error) {
	body, entries, err := readEntries(data, maxFetchEntries)
	if err != nil {
		return request, err
	}
	wait, err := body.number("maxWaitMs", 0, 0, math.MaxInt64)
	if err != nil {
		return request, err
	}
	request.MaxWait = time.Duration(min(wait, maxFetchWait)) * time.Millisecond
	least, err := body.number("minBytes", 1, 0, math.MaxInt64)
	if err != nil {
		return request, err
	}
	request.MinBytes = int(min(least, maxFetchBytes*maxFetchEntries))
	for i, fields := range entries {
		entry, err := readFetchEntry(fields)
		if err != nil {
			return request, fmt.Errorf("entries[%d].%w", i, err)
		}
		request.Entries = append(request.Entries, entry)
	}
	return request, nil
}

func readFetchEntry(fields object) (entry broker.FetchEntry, err error) {
	queue, err := fields.text("queue", true)
	if err != nil {
		return entry, err
	}
	entry.Queue, entry.Partition = *queue, broker.DefaultPartition
	if raw := fields["partition"]; raw != nil && (raw[0] == '-' || raw[0] >= '0' && raw[0] <= '9') {
		entry.Partition = string(raw)
	} else if partition, err := fields.text("partition", false); err != nil {
		return entry, errors.New("partition must be a string or a number")
	} else if partition != nil {
		entry.Partition = *partition
	}
	if err := errors.Join(checkName("queue", entry.Queue), checkName("partition", entry.Partition)); err != nil {
		return entry, err
	}
	if entry.Offset, err = fields.number("offset", 0, 0, math.MaxInt64); err != nil {
		return entry, err
	}
	last, err := fields.number("lastTs", -1, 0, maxFetchMillis)
	if err != nil {
		return entry, err
	}
	entry.Verify, entry.LastMillis = last >= 0, max(last, 0)

	bytes, err := fields.number("maxBytes", defaultFetchBytes, 0, math.MaxInt64)
	entry.MaxBytes = int(min(max(bytes, 1), maxFetchBytes))
	return entry, err
}

// changedEntry is an entry that could be read, or a cursor that could not.
type changedEntry struct {
	broker.ChangedEntry
	badCursor bool
}

// changedPartitions is POST /api/v1/partitions/changed.
func (s *fetchHandlers) changedPartitions(x *web.Exchange) {
	entries, ok := parseBody(x, readChanged)
	if !ok {
		return
	}
	var asked []broker.ChangedEntry
	for i := range entries {
		if !x.May(grant.ToFetch(entries[i].Queue)) {
			return
		}
		if !entries[i].badCursor {
			asked = append(asked, entries[i].ChangedEntry)
		}
	}
	changes, err := s.plane.Changed(x.Context(), x.Tenant, asked)
	if err != nil {
		x.FailBroker("fetch failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, `{"safeTime":`...)
		dst = jsonwire.AppendMicros(dst, changes.Safe)
		dst = appendFlag(dst, `,"safeTimeDegraded":`, changes.Degraded)
		dst = append(dst, `,"entries":[`...)
		next := 0
		for i := range entries {
			dst = appendSeparator(dst, i)
			if entries[i].badCursor {
				dst = appendChangedProblem(dst, entries[i].Queue, "BAD_CURSOR")
				continue
			}
			dst = appendChanged(dst, entries[i].Queue, &changes.Entries[next])
			next++
		}
		return append(dst, `]}`...)
	})
}

func appendChangedProblem(dst []byte, queue string, problem broker.FetchProblem) []byte {
	dst = append(dst, `{"queue":`...)
	return appendProblem(jsonwire.AppendString(dst, queue), problem)
}

func appendChanged(dst []byte, queue string, answer *broker.ChangedAnswer) []byte {
	if answer.Problem != "" {
		return appendChangedProblem(dst, queue, answer.Problem)
	}
	dst = appendField(dst, `{"queue":`, queue)
	dst = append(dst, `,"partitions":[`...)
	next := ""
	for i := range answer.Partitions {
		dst = appendSeparator(dst, i)
		p := &answer.Partitions[i]
		next = p.Name
		dst = appendField(dst, `{"name":`, p.Name)
		dst = appendCount(dst, `,"lastOffset":`, p.Last)
		dst = appendCount(dst, `,"logStart":`, p.Start)
		dst = append(dst, `,"lastWriteAt":`...)
		dst = jsonwire.AppendMicros(dst, p.WrittenAt)
		dst = append(dst, '}')
	}
	dst = append(dst, `],"next":`...)
	if !answer.More {
		return append(dst, `null}`...)
	}
	return append(jsonwire.AppendString(dst, base64.RawURLEncoding.EncodeToString([]byte(next))), '}')
}

func readChanged(data []byte) ([]changedEntry, error) {
	_, entries, err := readEntries(data, maxChangedEntries)
	if err != nil {
		return nil, err
	}
	out := make([]changedEntry, len(entries))
	for i, fields := range entries {
		if err := readChangedEntry(fields, &out[i]); err != nil {
			return nil, fmt.Errorf("entries[%d].%w", i, err)
		}
	}
	return out, nil
}

func readChangedEntry(fields object, entry *changedEntry) error {
	queue, err := fields.text("queue", true)
	if err != nil {
		return err
	}
	if entry.Queue = *queue; checkName("queue", entry.Queue) != nil {
		return checkName("queue", entry.Queue)
	}
	since, err := fields.text("since", false)
	if err != nil {
		return err
	}
	if since != nil && *since != "" {
		if entry.Since, err = broker.ParseTimestamp(*since); err != nil {
			entry.badCursor = true
		}
	}
	after, err := fields.text("after", false)
	if err != nil {
		return err
	}
	if after != nil {
		name, err := base64.RawURLEncoding.DecodeString(*after)
		text := string(name)
		entry.After = &text
		entry.badCursor = entry.badCursor || err != nil || checkName("after", text) != nil
	}
	limit, err := fields.number("limit", maxChangedLimit, math.MinInt64, math.MaxInt64)
	entry.Limit = int(min(max(limit, 1), maxChangedLimit))
	return err
}
