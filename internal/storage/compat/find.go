package compat

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/internal/storage/compat/store"
)

// maxUses is how many uses of one feature a finding lists.
const maxUses = 20

// defaultTenant owns the queues of requests that name no tenant.
var defaultTenant = uuid.MustParse("00000000-0000-0000-0000-000000000001")

// probe is a statement of package store.
type probe struct {
	statement string
	// step is the migration that the statement needs, if that is after schema.BuildNeeds.
	step int
	// needs replaces step in the probe of a loss; see rowsOf.
	needs []string
	// kind is the noun for the Name of its uses, such as "flow".
	kind      string
	arguments []any
}

// Use is one thing that uses a feature.
type Use struct {
	store.Use
	kind string
}

// String describes the use, as in: consumer group "billing" of queue "orders".
func (u Use) String() string {
	var parts []string
	if u.Name != "" {
		parts = append(parts, fmt.Sprintf("%s %q", u.kind, u.Name))
	}
	if u.Queue != "" {
		parts = append(parts, fmt.Sprintf("queue %q", u.Queue))
	}
	if u.hasOwnTenant() {
		parts = append(parts, "tenant "+u.Tenant.String())
	}
	if len(parts) == 0 {
		return u.kind
	}

	text := strings.Join(parts, " of ")
	if len(u.Details) > 0 {
		text += ", with " + strings.Join(u.Details, " and ")
	}
	return text
}

func (u Use) hasOwnTenant() bool { return u.Tenant != uuid.Nil && u.Tenant != defaultTenant }

// Has reports whether the probe has noted a detail.
func (u Use) Has(detail string) bool { return slices.Contains(u.Details, detail) }

// Finding is a feature that is in use.
type Finding struct {
	*Feature
	// Uses lists some of them. It is empty for a feature that is always in use.
	Uses []Use
	// More counts the others. In a large table it stops at about a thousand.
	More int
}

// Commands returns those that end a use before a rollback. There is none if it ends by itself, or if
// clients have to change.
func (f Finding) Commands(use Use) []Command {
	if f.commands == nil {
		return nil
	}
	return f.commands(use)
}

// Find returns those of the features that are in use on a database with this schema version. It locks nothing.
func Find(ctx context.Context, db store.Querier, current int, features []*Feature) ([]Finding, error) {
	var findings []Finding
	for _, f := range features {
		finding, err := f.run(ctx, db, current)
		if err != nil {
			return nil, err
		}
		if len(finding.Uses) > 0 || f.Always && current >= f.Step {
			findings = append(findings, finding)
		}
	}
	return findings, nil
}

// FindObstacles returns the features that keep `migrate down` from going to the target version.
func FindObstacles(ctx context.Context, db store.Querier, current, target int) ([]Finding, error) {
	reverted := Select(func(f *Feature) bool {
		return f.Effect == LockedOut && target < f.Step && f.AvailableAt(current)
	})
	return Find(ctx, db, current, reverted)
}

func (f *Feature) run(ctx context.Context, db store.Querier, current int) (Finding, error) {
	runnable := slices.DeleteFunc(slices.Clone(f.probes), func(p probe) bool { return current < p.step })
	uses, more, err := runProbes(ctx, db, runnable)
	if err != nil {
		return Finding{}, fmt.Errorf("find uses of %s: %w", f.Title, err)
	}
	return Finding{Feature: f, Uses: uses, More: more}, nil
}

// runProbes returns some of the uses that the probes find, and counts the others.
func runProbes(ctx context.Context, db store.Querier, probes []probe) (uses []Use, more int, _ error) {
	for _, p := range probes {
		rows, err := store.Probe(ctx, db, p.statement, maxUses, p.arguments...)
		if err != nil {
			return nil, 0, err
		}
		for _, row := range rows {
			uses = append(uses, Use{Use: row, kind: p.kind})
		}
		if len(rows) > 0 {
			more += rows[0].Total - len(rows)
		}
	}
	return uses, more, nil
}
