package flow

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/pg"
)

// An SDK derives the ID of a handler's flow from its job and from the flow's content. The SDKs of 0.6.0 counted the
// handler's submits instead. A handler cannot know whether such an SDK has run its job before, so it names the job, and
// the broker compares the flows that have those counted IDs with the one that is submitted.

const (
	// countedPage is the number of counted IDs that are read together. A page without a flow ends the search. Only a
	// failed submit has left an ID unused.
	countedPage = 8
	// maxCounted bounds the counted IDs of one job and name.
	maxCounted = 10_000
)

// SubmitFromHandler is Submit, except that it returns the ID of a duplicate if an SDK of 0.6.0 has submitted the same
// flow for the same job.
func (s *Service) SubmitFromHandler(
	ctx context.Context, tenant uuid.UUID, subject string, plan Plan, origin client.FlowOrigin,
) (id string, duplicate bool, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	u, err := newSubmission(tenant, subject, plan)
	if err != nil {
		return "", false, err
	}
	if err := s.admit(ctx, &u.flow); err != nil {
		return "", false, err
	}

	counted, err := s.findCounted(ctx, u, origin)
	if err != nil {
		return "", false, err
	}
	if counted != nil {
		return counted.ID, true, nil
	}

	duplicate, err = s.insertOnce(ctx, u)
	return plan.ID, duplicate, err
}

// countedIDs returns the IDs that the SDKs of 0.6.0 gave a job's flows with one name, from a number on.
func countedIDs(parent, name string, first, count int) []string {
	ids := make([]string, count)
	for i := range ids {
		sum := sha256.Sum256([]byte(parent + "\n" + name + "\n" + strconv.Itoa(first+i)))
		ids[i] = hex.EncodeToString(sum[:])
	}
	return ids
}

// findCounted returns the flow with a counted ID that the submission repeats, or nil.
func (s *Service) findCounted(ctx context.Context, u *submission, origin client.FlowOrigin) (*store.Flow, error) {
	read := func(first, count int) ([]*store.Flow, error) {
		return store.FindMany(ctx, s.env.DB, u.flow.Tenant, countedIDs(origin.Parent, u.flow.Name, first, count))
	}

	page, err := read(0, countedPage)
	if err != nil || len(page) == 0 {
		return nil, err
	}

	// A flow that has its own ID was compared in an earlier attempt, when more messages could be read.
	if _, err := s.find(ctx, u.flow.Tenant, u.flow.ID); !errors.Is(err, ErrNotFound) {
		return nil, err
	}

	// Most handlers repeat their submits in the same order, and need only one comparison.
	search := countedSearch{Service: s, submission: u, headers: strings.Split(origin.Headers, "\n"), skip: origin.Equal}
	if origin.Equal == 0 {
		likeliest, err := read(origin.Earlier, 1)
		if err != nil {
			return nil, err
		}
		if found, err := search.among(ctx, likeliest); found != nil || err != nil {
			return found, err
		}
	}

	for next := countedPage; len(page) > 0; next += countedPage {
		if next > maxCounted {
			return nil, undecided("it has submitted more than %d flows with this name", maxCounted)
		}
		if found, err := search.among(ctx, page); found != nil || err != nil {
			return found, err
		}

		page, err = read(next, countedPage)
		if err != nil {
			return nil, err
		}
	}
	return nil, search.doubt
}

// countedSearch compares flows with a submission.
type countedSearch struct {
	*Service
	submission *submission
	// headers are the names of those that the handler has set.
	headers []string
	// skip is the number of equal flows that belong to earlier submits of this attempt.
	skip int
	// doubt is set once a flow could not be compared.
	doubt error
}

// among returns the flow that the submission repeats, or nil.
func (c *countedSearch) among(ctx context.Context, flows []*store.Flow) (*store.Flow, error) {
	for _, flow := range flows {
		result, err := c.compare(ctx, flow, c.submission, c.headers)
		switch {
		case err != nil:
			return nil, err
		case result == unreadable:
			c.doubt = undecided("the messages of its flow %s have been deleted", flow.ID)
		case result == equal && c.skip > 0:
			c.skip--
		case result == equal:
			return flow, nil
		}
	}
	return nil, nil
}

func undecided(reason string, args ...any) error {
	return feature.Refuse(http.StatusConflict, "flow_undecided",
		"an earlier attempt of this job, with an SDK of 0.6.0, may have started this flow, but %s; "+
			"submit the flow with an id of its own to start it, or cancel the job", fmt.Sprintf(reason, args...))
}
