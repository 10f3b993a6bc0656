package s3

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/s3test"
)

func element(name string, contents ...string) string {
	return "<" + name + ">" + strings.Join(contents, "") + "</" + name + ">"
}

func ruleOf(parts ...string) string {
	return element("Rule", "<ID>r</ID><Status>Enabled</Status>", strings.Join(parts, ""))
}

func below(prefix string) string { return element("Filter", element("Prefix", prefix)) }

func moveTo(class string) string { return element("Transition", element("StorageClass", class)) }

// checkRules examines the prefix "prod" of a bucket, whose Intelligent-Tiering archives everything.
func checkRules(t *testing.T, versioning, rules string) objectstore.RuleReport {
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case query.Has("versioning"):
			_, _ = io.WriteString(w, element("VersioningConfiguration", element("Status", versioning)))
		case query.Has("intelligent-tiering"):
			tiers := element("IntelligentTieringConfiguration", "<Id>r</Id><Status>Enabled</Status>")
			_, _ = io.WriteString(w, element("ListBucketIntelligentTieringConfigurationsOutput", tiers))
		case rules == "":
			s3test.Refuse(w, http.StatusNotFound, "NoSuchLifecycleConfiguration")
		default:
			_, _ = io.WriteString(w, element("LifecycleConfiguration", rules))
		}
	})
	return objectstore.CheckRules(t.Context(), openStore(t, s3test.Keys(endpoint)+", prefix: prod"))
}

const (
	expire = "<Expiration><Days>30</Days></Expiration>"
	tagged = "<Filter><And><Prefix>prod/</Prefix><Tag><Key>k</Key></Tag></And></Filter>"
	large  = "<Filter><ObjectSizeGreaterThan>9999</ObjectSizeGreaterThan></Filter>"
)

func TestRulesThatEndangerLiveObjectsAreNamed(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{
		ruleOf(expire),
		ruleOf(expire, below("pr")),
		ruleOf(expire, below("prod/0123abcd-")),
		ruleOf(expire, large),
		ruleOf(element("Expiration", "<Date>2040-01-01T00:00:00Z</Date>")),
		ruleOf(element("AllVersionsExpiration", "<Days>1</Days>")),
		ruleOf(moveTo("GLACIER"), moveTo("STANDARD_IA")),
		ruleOf(moveTo("DEEP_ARCHIVE")),
		ruleOf(moveTo("INTELLIGENT_TIERING")),
	} {
		report := checkRules(t, "", rule)
		require.Len(t, report.Unsafe, 1, rule)
		require.Contains(t, report.Unsafe[0], `"r"`)
	}

	for _, rule := range []string{
		"",
		ruleOf(expire, below("production/")),
		ruleOf(expire, below("prod/checks/")),
		ruleOf(expire, element("Prefix", "logs/")),
		ruleOf(expire, tagged),
		element("Rule", "<Status>Disabled</Status>", expire),
		ruleOf(element("Expiration", element("ExpiredObjectDeleteMarker", "true"))),
		ruleOf(moveTo("STANDARD_IA"), moveTo("GLACIER_IR")),
		ruleOf(element("NoncurrentVersionTransition", element("StorageClass", "GLACIER"))),
	} {
		require.Zero(t, checkRules(t, "", rule), rule)
	}
}

func TestVersioningNeedsAnExpiryOfAllOldVersions(t *testing.T) {
	t.Parallel()
	const days = "<NoncurrentDays>1</NoncurrentDays>"
	expireOld := element("NoncurrentVersionExpiration", days)
	for _, status := range []string{"Enabled", "Suspended"} {
		require.Zero(t, checkRules(t, status, ruleOf(expireOld, below("prod/"))))
		for _, rule := range []string{
			"",
			ruleOf(expireOld, below("prod/0")),
			ruleOf(expireOld, tagged),
			ruleOf(expireOld, large),
			ruleOf(element("NoncurrentVersionExpiration", days, element("NewerNoncurrentVersions", "1"))),
		} {
			require.Len(t, checkRules(t, status, rule).VersionsKept, 1, rule)
		}
	}
}

func TestRulesThatCannotBeReadAreOnlyUnknown(t *testing.T) {
	t.Parallel()
	for cause, fault := range map[string]s3test.Fault{
		"s3:GetLifecycleConfiguration": s3test.Refusal(http.StatusForbidden, "AccessDenied"),
		"does not support":             s3test.Refusal(http.StatusNotImplemented, "NotImplemented"),
		"unexpected response":          respond(http.StatusOK, "", "<ListBucketResult/>"),
		"cannot read":                  s3test.Outage,
	} {
		report := objectstore.CheckRules(t.Context(), faultyStore(t, fault))
		require.Equal(t, objectstore.RuleReport{Unknown: report.Unknown}, report)
		require.Len(t, report.Unknown, 2)
		require.Contains(t, report.Unknown[1], cause)
	}

	report := checkRules(t, "Enabled", "<Rule><Action><Delete/></Action></Rule>")
	require.Regexp(t, "not in the format.*has versioning", report.Unknown)
}

func TestARequestForRulesIsSignedForItsHost(t *testing.T) {
	t.Parallel()
	b := openBucket(t, s3test.Keys("https://localhost")+", region: eu-west-1, pathStyle: false")
	sent := record(b.transport)
	require.ErrorContains(t, b.readSetting(t.Context(), "lifecycle", "", nil), errRecorded.Error())
	require.Equal(t, "https://archive.localhost/?lifecycle=", sent.request.URL.String())
	require.Contains(t, sent.request.Header.Get("Authorization"), "/eu-west-1/s3/")
}

func TestRealSeaweedFSShowsItsRules(t *testing.T) {
	t.Parallel()
	s := openStore(t, s3test.Keys(s3test.StartSeaweed(t).URL)+", prefix: prod").(*store)
	require.Zero(t, s.CheckRules(t.Context()))

	rules := &lifecycle.Configuration{Rules: []lifecycle.Rule{{
		ID: "r", Status: enabled,
		RuleFilter: lifecycle.Filter{Prefix: "prod/"}, Expiration: lifecycle.Expiration{Days: 30},
	}}}
	require.NoError(t, s.bucket.client.SetBucketLifecycle(t.Context(), s3test.Bucket, rules))
	require.NoError(t, s.bucket.client.EnableVersioning(t.Context(), s3test.Bucket))
	report := s.CheckRules(t.Context())
	require.Len(t, report.Unsafe, 1, report)
	require.Len(t, report.VersionsKept, 1, report)
}
