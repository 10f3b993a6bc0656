package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// Record is a message read by offset.
type Record struct {
	Offset        int64             `json:"offset"`
	TransactionID string            `json:"transactionId"`
	CreatedAt     time.Time         `json:"createdAt"`
	Key           string            `json:"key,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	SchemaVersion uint32            `json:"schemaVersion,omitempty"`
	Data          json.RawMessage   `json:"data"`
	// Wire is set if the payload is not JSON, or the message has other parts that text cannot show.
	Wire *Wire `json:"wire,omitempty"`
	// ID is the message ID. Only a Copier reads it.
	ID string `json:"id,omitempty"`

	// headerOrder is set only together with Wire; see ExactHeaders.
	headerOrder []string
}

// Fetched is a page of a partition, which retains the offsets from Start up to but excluding End.
type Fetched struct {
	Records    []Record
	Start, End int64
	// Next is the offset for the following fetch. It is also past the messages that compaction has removed, so a page
	// without records can advance it.
	Next int64
	// Position is where the following FetchFrom continues. Fetch leaves it zero.
	Position Position
	// Rewound says that the log has lost records that were read before, as in a database failover. The page then has no
	// records, and Position has moved back to the first offset that may hold another record now.
	Rewound bool
}

// Position is a reader's place in a partition. Store both fields. To begin, set only Offset.
type Position struct {
	// Offset is the next offset to read.
	Offset int64 `json:"offset"`
	// LastMillis is when the record before Offset was appended, in Unix milliseconds, or zero if that is unknown.
	LastMillis int64 `json:"lastTs"`
}

// Fetch reads about a megabyte of a partition from an offset on, without consuming it. An offset outside the retained range, or an
// unknown partition, yields no records. A reader that keeps its place between calls should use FetchFrom.
func (c *Client) Fetch(ctx context.Context, queue, partition string, offset int64) (Fetched, error) {
	page, _, err := c.fetch(ctx, fetchRequest{Queue: queue, Partition: partition, Offset: offset})
	return page, err
}

// FetchFrom is Fetch for a reader that must not skip records when the log loses its end and reuses the offsets. Pass
// each page's Position to the next call. It moves up to Start if retention has removed the records in between.
func (c *Client) FetchFrom(ctx context.Context, queue, partition string, from Position) (Fetched, error) {
	return c.fetchFrom(ctx, fetchRequest{Queue: queue, Partition: partition}, from)
}

func (c *Client) fetchFrom(ctx context.Context, request fetchRequest, from Position) (Fetched, error) {
	request.Offset, request.LastMillis = from.Offset, &from.LastMillis
	page, verdict, err := c.fetch(ctx, request)
	if err != nil {
		return Fetched{}, err
	}

	page.Position = Position{Offset: page.Next}
	last := len(page.Records) - 1
	switch {
	case verdict.Problem == "OFFSET_OUT_OF_RANGE":
		page.Position, page.Rewound = Position{Offset: page.Start}, from.Offset > page.End
	case verdict.Problem == "LOG_DIVERGED" && verdict.LastMillis != nil:
		page.Position, page.Rewound = Position{Offset: verdict.Next, LastMillis: *verdict.LastMillis}, true
	case verdict.Problem == "" && verdict.LastMillis != nil:
		page.Position.LastMillis = *verdict.LastMillis
	case page.Next == from.Offset:
		page.Position = from
	case last >= 0 && page.Next == page.Records[last].Offset+1:
		page.Position.LastMillis = page.Records[last].CreatedAt.UnixMilli()
	}

	page.Next = page.Position.Offset
	return page, nil
}

// fetchRequest is one entry of a fetch.
type fetchRequest struct {
	Queue      string `json:"queue"`
	Partition  string `json:"partition"`
	Offset     int64  `json:"offset"`
	LastMillis *int64 `json:"lastTs,omitempty"`

	withIDs bool
}

// fetchedRecord is a record as a response has it.
type fetchedRecord struct {
	Record
	Payload json.RawMessage `json:"payload"`
	Time    fetchTime       `json:"ts"`
	Key     *string         `json:"key"`
	Headers json.RawMessage `json:"headers"`
}

func (r *fetchedRecord) record() (Record, error) {
	r.Data, r.CreatedAt = r.Payload, time.Time(r.Time)
	err := r.setKeyAndHeaders(r.Key, r.Headers)
	return r.Record, err
}

// fetchVerdict is what a response says about the requested position.
type fetchVerdict struct {
	Problem    string `json:"error"`
	Next       int64  `json:"nextOffset"`
	LastMillis *int64 `json:"lastTs"`
}

func (c *Client) fetch(ctx context.Context, request fetchRequest) (Fetched, fetchVerdict, error) {
	type response struct {
		Records []fetchedRecord `json:"records"`
		Start   int64           `json:"logStartOffset"`
		End     int64           `json:"highWatermark"`
		fetchVerdict
	}
	path := "/api/v1/fetch"
	if request.withIDs {
		path += "?ids=true"
	}
	got, _, err := postEntry[response](ctx, c, path, request.Queue, request)
	page := Fetched{Start: got.Start, End: got.End, Next: max(request.Offset, got.Next)}
	for i := range got.Records {
		r, err := got.Records[i].record()
		if err != nil {
			return Fetched{}, fetchVerdict{}, err
		}
		page.Records = append(page.Records, r)
		page.Next = max(page.Next, r.Offset+1)
	}
	return page, got.fetchVerdict, err
}

// fetchTime is Unix milliseconds, or an RFC 3339 string from a broker with --strict-queen.
type fetchTime time.Time

func (t *fetchTime) UnmarshalJSON(data []byte) error {
	var millis int64
	if json.Unmarshal(data, &millis) != nil {
		return json.Unmarshal(data, (*time.Time)(t))
	}
	*t = fetchTime(time.UnixMilli(millis).UTC())
	return nil
}

// PartitionRange is the offsets that a partition retains, from Start through Last.
type PartitionRange struct {
	Name      string    `json:"name"`
	Start     int64     `json:"logStart"`
	Last      int64     `json:"lastOffset"`
	WrittenAt time.Time `json:"lastWriteAt"`
}

// ChangedPartitions lists the partitions of a queue written at or after since, or all for the zero time. Passing next to the following
// call misses no write. An unknown queue is an *Error with status 404.
func (c *Client) ChangedPartitions(ctx context.Context, queue string, since time.Time) (partitions []PartitionRange, next time.Time, err error) {
	request := struct {
		Queue string    `json:"queue"`
		Since time.Time `json:"since,omitzero"`
		After *string   `json:"after,omitempty"`
	}{Queue: queue, Since: since}
	type response struct {
		Partitions []PartitionRange `json:"partitions"`
		Next       *string          `json:"next"`
		Error      string           `json:"error"`
	}
	for {
		got, safe, err := postEntry[response](ctx, c, "/api/v1/partitions/changed", queue, request)
		if err == nil && got.Error != "" {
			if _, err = c.Queue(ctx, queue); err == nil { // that route has the proper error for an unknown queue
				err = fmt.Errorf("list partitions: %s", got.Error)
			}
		}
		if err != nil {
			return nil, since, err
		}
		if request.After == nil {
			next = safe
		}
		partitions = append(partitions, got.Partitions...)
		if request.After = got.Next; got.Next == nil {
			return partitions, next, nil
		}
	}
}

// postEntry sends one entry to a route that takes a list. It returns the response's entry, and its safeTime if it has one.
func postEntry[Response, Request any](ctx context.Context, c *Client, path, key string, request Request) (entry Response, safe time.Time, err error) {
	body, err := json.Marshal(map[string][]Request{"entries": {request}})
	if err != nil {
		return entry, safe, fmt.Errorf("encode request: %w", err)
	}
	var got struct {
		Entries  []Response `json:"entries"`
		SafeTime time.Time  `json:"safeTime"`
	}
	if _, err := c.doJSON(ctx, call{method: http.MethodPost, path: path, body: body, key: key}, &got); err != nil {
		return entry, safe, err
	}
	if len(got.Entries) != 1 {
		return entry, safe, fmt.Errorf("%s returned %d entries for one", path, len(got.Entries))
	}
	return got.Entries[0], got.SafeTime, nil
}
