package action

import (
	"context"
	"encoding/base64"
	"math"
	"slices"
	"strings"

	"waggle/api/auth"
	"waggle/api/sqs/action/store"
	"waggle/api/sqs/protocol"
	"waggle/internal/domain/grant"
)

const maxListedQueues = 1000

func (s *Service) listQueues(ctx context.Context, caller *Caller, in *protocol.ListQueues,
) (*protocol.QueueList, error) {
	listing, err := listingOf(caller, in.Page)
	if err != nil {
		return nil, err
	}

	// No name begins with such a prefix, and PostgreSQL would refuse some of them.
	prefix := in.QueueNamePrefix
	if len(prefix) > maxNameBytes || strings.ContainsFunc(prefix, isForeignToNames) {
		return &protocol.QueueList{}, nil
	}

	listing.Prefix = prefix
	urls, token, err := s.listPage(ctx, caller, listing, in.Page)
	return &protocol.QueueList{QueueURLs: urls, NextToken: token}, err
}

func isForeignToNames(r rune) bool { return r != '.' && !isIdentifierRune(r) }

func (s *Service) listSourceQueues(ctx context.Context, caller *Caller, in *protocol.ListDeadLetterSourceQueues,
) (*protocol.SourceList, error) {
	listing, err := listingOf(caller, in.Page)
	if err != nil {
		return nil, err
	}
	q, err := s.readTarget(ctx, caller, in.Target)
	if err != nil {
		return nil, err
	}

	listing.DeadLetterQueue = q.Name()
	urls, token, err := s.listPage(ctx, caller, listing, in.Page)
	return &protocol.SourceList{QueueURLs: urls, NextToken: token}, err
}

// listingOf selects a page of the caller's queues. A token is the previous page's last name, so it works on every
// broker and after that queue's deletion.
func listingOf(caller *Caller, page protocol.Page) (store.Listing, error) {
	listing := store.Listing{Tenant: caller.Tenant, Limit: maxListedQueues}
	if page.MaxResults != nil {
		if *page.MaxResults < 1 || *page.MaxResults > maxListedQueues {
			return listing, protocol.InvalidParameterValue.Errorf("MaxResults must be from 1 to %d", maxListedQueues)
		}
		listing.Limit = int(*page.MaxResults)
	}
	if page.NextToken == "" {
		return listing, nil
	}

	after, err := base64.RawURLEncoding.DecodeString(page.NextToken)
	if err != nil || !validName(string(after)) {
		return listing, protocol.InvalidParameterValue.Errorf("invalid NextToken; use the one from the previous page")
	}
	listing.After = string(after)
	return listing, nil
}

// listPage returns URLs, which are never nil. As in SQS, only a request with MaxResults gets a token.
func (s *Service) listPage(ctx context.Context, caller *Caller, listing store.Listing, page protocol.Page,
) (urls []string, token string, err error) {
	size := listing.Limit
	listing.Limit++ // one more shows whether there is another page
	access := caller.access(auth.ReadOnly)
	if access.Restricted() {
		// The page is cut after the filter, so that its token names no other queue. The tenant's quota bounds the rows.
		listing.Limit = math.MaxInt32
	}

	names, err := store.ListQueues(ctx, s.Env.DB, listing)
	if err != nil {
		return nil, "", err
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !access.Allows(grant.ToSee(name)) })
	if len(names) > size {
		names = names[:size]
		if page.MaxResults != nil {
			token = base64.RawURLEncoding.EncodeToString([]byte(names[size-1]))
		}
	}

	urls = make([]string, len(names))
	for i, name := range names {
		urls[i] = caller.queueURL(name)
	}
	return urls, token, nil
}
