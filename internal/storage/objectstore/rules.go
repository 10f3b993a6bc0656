package objectstore

import "context"

// Remedies for the fields of RuleReport.
const (
	UnsafeRemedy   = "Remove the rule, or limit it to other prefixes. Then run `waggle objects verify`."
	VersionsRemedy = "Add a lifecycle rule for the whole prefix with ExpiredObjectDeleteMarker, " +
		"and a NoncurrentVersionExpiration that keeps no newer versions."
	UnknownRemedy = "Tiering works without this. Check yourself that no rule expires or archives objects below the " +
		"prefix, and that old versions expire."
)

// RuleReport describes the settings of a bucket that work against tiering, with one sentence for each.
type RuleReport struct {
	// Unsafe has the rules that delete objects in use, or make them unreadable.
	Unsafe []string
	// VersionsKept has the settings that keep deleted objects for ever.
	VersionsKept []string
	// Unknown has the settings that could not be read.
	Unknown []string
}

// RuleChecker is a Store that can have versioning and lifecycle rules.
type RuleChecker interface {
	// CheckRules reads those settings. A failure to read one is part of the report.
	CheckRules(ctx context.Context) RuleReport
}

// CheckRules returns an empty report for a store without rules, such as a directory.
func CheckRules(ctx context.Context, store Store) RuleReport {
	checker, hasRules := store.(RuleChecker)
	if !hasRules {
		return RuleReport{}
	}
	return checker.CheckRules(ctx)
}
