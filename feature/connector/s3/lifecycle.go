package s3

import (
	"context"
	"encoding/xml"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"waggle/internal/storage/objectstore"
)

const enabled = "Enabled"

// startOfName matches every beginning of the names that tiering uses, which start with a cluster ID.
var startOfName = regexp.MustCompile(`^([0-9a-f]{0,8}$|[0-9a-f]{8}-)`)

// ruleFilter selects the objects that meet all its conditions.
type ruleFilter struct {
	Prefix                                    string
	Tag                                       struct{ Key string }
	ObjectSizeGreaterThan, ObjectSizeLessThan int64
	And                                       *ruleFilter
}

// matchesSome reports whether the filter can select an object of the store below prefix. Those have no tags.
func (f *ruleFilter) matchesSome(prefix string) bool {
	if f == nil {
		return true
	}
	rest, isBelow := strings.CutPrefix(f.Prefix, prefix)
	overlaps := strings.HasPrefix(prefix, f.Prefix) || isBelow && startOfName.MatchString(rest)
	return overlaps && f.Tag.Key == "" && f.And.matchesSome(prefix)
}

// matchesAll reports whether the filter selects every object of the store below prefix.
func (f *ruleFilter) matchesAll(prefix string) bool {
	if f == nil {
		return true
	}
	hasConditions := f.Tag.Key != "" || f.ObjectSizeGreaterThan > 0 || f.ObjectSizeLessThan > 0
	return !hasConditions && strings.HasPrefix(prefix, f.Prefix) && f.And.matchesAll(prefix)
}

type lifecycleRule struct {
	ID, Status string
	// Prefix is the older form of Filter.
	Prefix string
	Filter *ruleFilter
	// AllVersionsExpiration is an extension of MinIO.
	Expiration, AllVersionsExpiration expiration
	StorageClasses                    []string `xml:"Transition>StorageClass"`
	NoncurrentVersionExpiration       struct{ NoncurrentDays, NewerNoncurrentVersions int }
}

// expiration is zero in a rule that only removes delete markers.
type expiration struct {
	Days int
	Date string
}

func (r lifecycleRule) filter() *ruleFilter { return &ruleFilter{Prefix: r.Prefix, And: r.Filter} }

// expiresOldVersions is false for a rule that keeps some versions, because each object has only one.
func (r lifecycleRule) expiresOldVersions(prefix string) bool {
	old := r.NoncurrentVersionExpiration
	return old.NoncurrentDays > 0 && old.NewerNoncurrentVersions == 0 && r.filter().matchesAll(prefix)
}

// needsRestore reports whether objects of a storage class cannot be read at once. Those of GLACIER_IR can.
func needsRestore(class string) bool {
	class = strings.ToUpper(class)
	return class == "GLACIER" || strings.HasSuffix(class, "ARCHIVE")
}

// CheckRules implements objectstore.RuleChecker.
func (s *store) CheckRules(ctx context.Context) (report objectstore.RuleReport) {
	isVersioned, err := s.isVersioned(ctx)
	if err != nil {
		report.Unknown = append(report.Unknown, err.Error())
	}

	rules, err := s.readRules(ctx)
	if err != nil {
		text := err.Error()
		if isVersioned {
			text += "; the bucket has versioning, so it may keep deleted messages for ever"
		}
		report.Unknown = append(report.Unknown, text)
		return report
	}

	keepsVersions := isVersioned
	usesIntelligentTiering := false
	for _, rule := range rules {
		report.Unsafe = append(report.Unsafe, s.dangersOf(rule)...)
		keepsVersions = keepsVersions && !rule.expiresOldVersions(s.prefix)
		usesIntelligentTiering = usesIntelligentTiering || slices.Contains(rule.StorageClasses, "INTELLIGENT_TIERING")
	}

	if keepsVersions {
		const text = "%s has versioning without an expiry of old versions, so deleted messages stay there for ever, " +
			"and `waggle objects status` does not count them"
		report.VersionsKept = append(report.VersionsKept, fmt.Sprintf(text, s.Location()))
	}
	if usesIntelligentTiering {
		s.checkArchiveTiers(ctx, &report)
	}
	return report
}

// isVersioned includes suspended versioning, which keeps the versions from before.
func (s *store) isVersioned(ctx context.Context) (bool, error) {
	var versioning struct {
		XMLName xml.Name `xml:"VersioningConfiguration"`
		Status  string
	}
	err := s.bucket.readSetting(ctx, "versioning", "s3:GetBucketVersioning", &versioning)
	return versioning.Status == enabled || versioning.Status == "Suspended", err
}

// readRules returns the enabled lifecycle rules that can apply to the store's objects.
func (s *store) readRules(ctx context.Context) (rules []lifecycleRule, err error) {
	var lifecycle struct {
		XMLName xml.Name        `xml:"LifecycleConfiguration"`
		Rules   []lifecycleRule `xml:"Rule"`
	}
	if err := s.bucket.readSetting(ctx, "lifecycle", "s3:GetLifecycleConfiguration", &lifecycle); err != nil {
		return nil, err
	}

	for _, rule := range lifecycle.Rules {
		if rule.Status == "" {
			return nil, fmt.Errorf("the lifecycle rules of %s are not in the format of Amazon S3", s.Location())
		}
		if rule.Status == enabled && rule.filter().matchesSome(s.prefix) {
			rules = append(rules, rule)
		}
	}
	return rules, nil
}

func (s *store) dangersOf(rule lifecycleRule) (dangers []string) {
	if rule.Expiration != (expiration{}) || rule.AllVersionsExpiration != (expiration{}) {
		const text = "lifecycle rule %.255q expires objects in %s, which loses their messages"
		dangers = append(dangers, fmt.Sprintf(text, rule.ID, s.Location()))
	}
	if i := slices.IndexFunc(rule.StorageClasses, needsRestore); i >= 0 {
		const text = "lifecycle rule %.255q archives objects in %s to %.60q, where consumers cannot read them"
		dangers = append(dangers, fmt.Sprintf(text, rule.ID, s.Location(), rule.StorageClasses[i]))
	}
	return dangers
}

// checkArchiveTiers looks for the optional tiers of S3 Intelligent-Tiering, which need a restore too.
func (s *store) checkArchiveTiers(ctx context.Context, report *objectstore.RuleReport) {
	var list struct {
		IsTruncated    bool
		Configurations []struct {
			ID     string `xml:"Id"`
			Status string
			Filter *ruleFilter
		} `xml:"IntelligentTieringConfiguration"`
	}
	err := s.bucket.readSetting(ctx, "intelligent-tiering", "s3:GetIntelligentTieringConfiguration", &list)
	if err != nil {
		report.Unknown = append(report.Unknown, err.Error())
	}
	if list.IsTruncated {
		report.Unknown = append(report.Unknown, "only the first page of Intelligent-Tiering configurations was read")
	}

	for _, c := range list.Configurations {
		if c.Status == enabled && c.Filter.matchesSome(s.prefix) {
			const text = "Intelligent-Tiering configuration %.255q archives objects in %s, " +
				"so consumers cannot read them"
			report.Unsafe = append(report.Unsafe, fmt.Sprintf(text, c.ID, s.Location()))
		}
	}
}
