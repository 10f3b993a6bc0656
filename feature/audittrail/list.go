package audittrail

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/audittrail/store"
)

const (
	// MaxPage is the highest number of entries on a page.
	MaxPage = 200

	listTimeout = 30 * time.Second
)

// ErrBadPosition refuses a query whose After is not from a page.
var ErrBadPosition = errors.New("after must be the nextAfter of an earlier page")

// Scope is what a caller may read.
type Scope = store.Scope

// Page is a part of the trail, newest first.
type Page = client.Page[client.AuditEntry]

// List returns one page. Its errors include ErrBadPosition.
func (s *Service) List(ctx context.Context, scope Scope, query client.AuditQuery) (Page, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	after, err := parsePosition(query.After)
	if err != nil {
		return Page{}, err
	}

	limit := min(max(query.Limit, 1), MaxPage)
	query.Limit = limit + 1
	query.Queue = storableText(query.Queue)
	query.Subject = storableText(query.Subject)
	query.Action = storableText(query.Action)
	entries, err := store.List(ctx, s.db, scope, query, after)
	if err != nil {
		return Page{}, err
	}

	for i := range entries {
		entries[i].Time = entries[i].Time.UTC()
	}
	if len(entries) <= limit {
		return Page{Rows: entries}, nil
	}
	return Page{Rows: entries[:limit], Truncated: true, NextAfter: formatPosition(entries[limit-1])}, nil
}

func formatPosition(entry store.Entry) string {
	return entry.Time.Format(time.RFC3339Nano) + "_" + entry.ID.String()
}

func parsePosition(text string) (store.Position, error) {
	if text == "" {
		return store.Position{}, nil
	}

	timeText, idText, _ := strings.Cut(text, "_")
	at, err := time.Parse(time.RFC3339Nano, timeText)
	if err != nil {
		return store.Position{}, ErrBadPosition
	}
	id, err := uuid.Parse(idText)
	if err != nil {
		return store.Position{}, ErrBadPosition
	}
	return store.Position{Time: &at, ID: id}, nil
}
