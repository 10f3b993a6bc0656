package repotest_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// mayImport lists, for each folder, the folders that it may import. A line covers the packages below its folder that
// have no line of their own, and those packages may import each other. Tests may import more.
var mayImport = map[string][]string{
	".": {"cli"},
	"cli": {
		"node", "cli/bench", "client", "cli/codes", "cli/doctor", "pg", "feature",
		frontend, webPages, kafka, sqs, inProcess,
	},
	"engine":   {"node", "client", "pg", "feature"},
	"examples": {"engine", "client"},
	// doctor examines a deployment from outside.
	"cli/doctor": {"client", "pg", "feature"},
	// bench also runs the HTTP layer with nothing behind it: the yardstick of a push that is not stored.
	"cli/bench": {"node", "engine", "client", "pg", "api", "broker"},
	// The comparison with other systems uses waggle as an application does.
	"test/peers": {"node", "engine", "client", "cli/bench", "pg"},
	"node": append(
		[]string{"api", "api/auth", "mesh", "leader", "pg", "client", frontend, inProcess, "feature", changeFeed},
		dataPlane...,
	),
	// A front end checks tokens, and may keep the state of its protocol in a store package. api imports none of them.
	frontend:     belowFrontEnds,
	webPages:     append([]string{frontend, inProcess}, belowFrontEnds...),
	kafka:        append([]string{frontend}, belowFrontEnds...),
	sqs:          append([]string{frontend}, belowFrontEnds...),
	inProcess:    belowFrontEnds,
	kafkaFixture: {frontend, kafka, "internal/testkit"},
	javaFixture:  {"internal/testkit", "pg", kafkaFixture},
	sqsFixture:   {frontend, sqs, "internal/testkit", "feature"},
	tenantLedger: {"client", "internal/testkit", kafkaFixture, sqsFixture},
	// api speaks HTTP and knows no SQL; of leader and mesh it gets what it needs through interfaces that it declares.
	"api": {
		"api/auth",
		"client",
		"feature",
		"broker",
		"broker/segment",
		"broker/wireid",
	},
	"feature":          append([]string{"client", "pg", changeFeed, leaseWork}, dataPlane...),
	"internal/testkit": append([]string{"client", "engine", "pg", "feature"}, dataPlane...),
	"broker":           {"pg", changeFeed, leaseWork, "broker/seal", "broker/segment", "broker/wireid"},
	changeFeed:         {"pg"},
	leaseWork:          {"pg"},
	// The bottom: these import nothing of ours.
	"api/auth":       nil,
	"broker/seal":    nil,
	"broker/segment": nil,
	"broker/wireid":  nil,
	"client":         nil,
	"cli/codes":      nil,
	// The suite judges brokers from outside, ours among others.
	"test/conformance": nil,
	"leader":           nil,
	"mesh":             nil,
	"pg":               nil,
	"fault":            nil,
	"internal/lib":     nil,
	"internal/storage": nil,
	"internal/domain":  nil,
	// The system tests. Only their test files import the product.
	"test": nil,
	// The message paths that two suites share.
	workloads: {"client", "internal/testkit", kafkaFixture, sqsFixture},
	// The generated test uses what a user has, and the fixtures.
	explorer: {"client", "internal/testkit", sqsFixture, "pg"},
	// Its Go program uses only the SDK, as an application does.
	"test/clienttest": {"client"},
	// The benchmark uses only the SDK too.
	"test/featurebench": {"client"},
	// These judge what is deployed, and are modules of their own.
	"deploy/kubernetes":      nil,
	"deploy/test/kafka":      nil,
	"deploy/test/kubernetes": nil,
}

const changeFeed, leaseWork = "pg/changefeed", "pg/leasework"

const (
	frontend  = "api/frontend"
	webPages  = "api/dashboard"
	kafka     = "api/kafka"
	sqs       = "api/sqs"
	inProcess = "api/inprocess"
)

var belowFrontEnds = append([]string{"api", "api/auth", "client", "feature", "pg"}, dataPlane...)

const workloads = "test/workload"

const explorer = "test/explorer"

const kafkaFixture = "api/kafka/kafkatest"

// sqsFixture is the same for the SQS front end.
const sqsFixture = "api/sqs/sqstest"

// portFixture imports nothing of ours, so the fixtures of every layer may use it.
const portFixture = "internal/testkit/porttest"

// javaFixture runs Java programs and Apache Kafka.
const javaFixture = "test/kafka/javatest"

// tenantLedger is a workload that uses both fixtures.
const tenantLedger = "internal/testkit/ledger/tenantledger"

var dataPlane = []string{"broker", "broker/seal", "broker/segment", "broker/wireid"}

// libraries may be imported by any package, except that a library imports only those after it in this list.
var libraries = []string{"internal/domain", "internal/storage", "internal/lib", "fault"}

// onlyForTests reports whether a folder holds test helpers, which no program may contain.
func onlyForTests(folder string) bool {
	top, _ := room(folder)
	return top == "internal/testkit" || top == kafkaFixture || top == sqsFixture || top == tenantLedger ||
		top == javaFixture || folder == "pg/pgtest" || folder == "mesh/meshtest" ||
		folder == "broker/internal/fixture" || top == workloads || top == explorer
}

// meaningless are names that say nothing of what a package holds.
var meaningless = []string{"util", "utils", "common", "helper", "helpers", "types", "models", "misc", "base"}

// source is a Go file and what it imports of ours, as paths below the module.
type source struct {
	file    string
	folder  string
	pkg     string
	imports []string
	isTest  bool
}

// readSources parses every file, whatever build constraints it has.
func readSources(t *testing.T) []source {
	t.Helper()
	module := moduleName(t)
	var sources []source
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if base := path.Base(name); entry.IsDir() {
			if base != "." && (strings.HasPrefix(base, ".") || strings.HasPrefix(base, "_") || base == "testdata") {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.FromSlash(name), nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		s := source{
			file: name, folder: path.Dir(name), pkg: parsed.Name.Name, isTest: strings.HasSuffix(name, "_test.go"),
		}
		for _, spec := range parsed.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			if below, ours := strings.CutPrefix(target, module+"/"); ours {
				s.imports = append(s.imports, below)
			}
		}
		sources = append(sources, s)
		return nil
	})
	require.NoError(t, err)
	require.NotEmpty(t, sources)
	return sources
}

func moduleName(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if name, found := strings.CutPrefix(line, "module "); found {
			return strings.TrimSpace(name)
		}
	}
	t.Fatal("go.mod names no module")
	return ""
}

// room returns the line of the table that a folder falls under.
func room(folder string) (string, bool) {
	for ; folder != "."; folder = path.Dir(folder) {
		if _, found := mayImport[folder]; found {
			return folder, true
		}
	}
	return ".", false
}

func allowed(from, to string) bool {
	target, known := room(to)
	lowerLibraries := libraries[slices.Index(libraries, from)+1:]
	return known &&
		(from == target || slices.Contains(lowerLibraries, target) || slices.Contains(mayImport[from], target))
}

func TestImportsPointDownwards(t *testing.T) {
	t.Parallel()
	for _, s := range readSources(t) {
		from, known := room(s.folder)
		if s.folder != "." && !known {
			t.Errorf("%s: folder %s has no place in the table of this test", s.file, s.folder)
		}
		if s.isTest {
			continue
		}
		for _, target := range s.imports {
			if !allowed(from, target) && target != portFixture {
				t.Errorf("%s imports %s: %s may import only %v", s.file, target, from, mayImport[from])
			}
			if onlyForTests(target) && !onlyForTests(s.folder) {
				t.Errorf("%s imports %s, which is for tests", s.file, target)
			}
		}
	}
}

func TestImportsAreJudgedByPath(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		from, to string
		allowed  bool
	}{
		{"internal/lib/new", "internal/lib/retry", true},
		{"internal/lib/new", "internal/storage/sqlfs", false},
		{"internal/storage/new", "internal/domain/grant", false},
		{"internal/domain/new", "internal/storage/objectref", true},
		{"internal/lib/new", "pg", false},
		{"internal/lib/new", "client", false},
		{"internal/lib/new", "feature", false},
		{"feature/new/store", "pg", true},
		{"feature/new", "api", false},
		{"feature/new", "api/jsonwire", false},
		{"feature/new", "api/inprocess", false},
		{"api/frontend/new", "feature/kv", true},
		{"api/frontend/new", "node", false},
		{"api", "api/kafka", false},
		{"broker", "feature/kv", false},
		{"cli", "internal/unsorted", false},
	} {
		from, _ := room(row.from)
		require.Equal(t, row.allowed, allowed(from, row.to), "%s imports %s", row.from, row.to)
	}
}

// components lists the broker's components from the bottom up. The other packages in broker/internal are below all.
var components = []string{
	"contract", "process", "catalog", "codec", "leasecache", "fixture", "rounds", "outcomes", "taskmetrics",
	"giveback", "commit", "produce", "dispatch", "ack", "pop", "txn", "manage", "topic", "sqs",
}

func TestImportsOfBrokerComponentsPointDownwards(t *testing.T) {
	t.Parallel()
	for _, name := range components {
		require.FileExists(t, "broker/internal/"+name+"/doc.go")
	}

	for _, s := range readSources(t) {
		if s.isTest || !strings.HasPrefix(s.folder, "broker/") {
			continue
		}
		for _, target := range s.imports {
			if componentLevel(target) > componentLevel(s.folder) {
				t.Errorf("%s imports %s, which is above it in the list of components", s.file, target)
			}
		}
	}
}

func componentLevel(folder string) int {
	if folder == "broker" {
		return len(components)
	}
	return slices.IndexFunc(components, func(name string) bool {
		return strings.HasPrefix(folder+"/", "broker/internal/"+name+"/")
	})
}

func TestTheBrokerStaysAFacade(t *testing.T) {
	t.Parallel()
	sources := goSources(t, "broker")
	privateMethod := regexp.MustCompile(`(?m)^func \(\w+ \*Broker\) [a-z]`)
	privateMethods := 0
	for _, text := range sources {
		privateMethods += len(privateMethod.FindAllString(text, -1))
	}

	const remedy = "put new code in a component under broker/internal"
	require.LessOrEqual(t, len(sources), 15, remedy)
	require.LessOrEqual(t, privateMethods, 10, remedy)
}

func TestTableHasNoCycle(t *testing.T) {
	t.Parallel()
	var visit func(from string, above []string)
	visit = func(from string, above []string) {
		require.NotContains(t, above, from, "%v", above)
		for _, to := range mayImport[from] {
			require.Contains(t, mayImport, to)
			visit(to, append(above, from))
		}
	}
	for from := range mayImport {
		visit(from, nil)
	}
}

func TestPackageNamesSayWhatIsInside(t *testing.T) {
	t.Parallel()
	for _, s := range readSources(t) {
		for _, name := range []string{strings.TrimSuffix(s.pkg, "_test"), path.Base(s.folder)} {
			if slices.Contains(meaningless, name) {
				t.Errorf("%s: a package named %s", s.file, name)
			}
		}
	}
}

// Only pg and the features' stores speak to waggle's tables. The yardsticks of bench measure a bare PostgreSQL, with
// statements of their own.
func TestOnlyPgHoldsSQL(t *testing.T) {
	t.Parallel()
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && name != "." && strings.HasPrefix(path.Base(name), ".") {
			return fs.SkipDir
		}
		// bin holds installed tools, and clients has copies of the inbox's statements.
		if err == nil && entry.IsDir() && (name == "bin" || name == "clients") {
			return fs.SkipDir
		}
		if err == nil && strings.HasPrefix(name, "test/") && path.Base(name) == "testdata" {
			return fs.SkipDir
		}
		folder, _ := room(path.Dir(name))
		if err == nil && strings.HasSuffix(name, ".sql") && folder != "pg" && folder != "cli/bench" &&
			folder != "test/peers" &&
			path.Base(path.Dir(name)) != "store" && path.Dir(name) != "client/inbox/sql" {
			t.Errorf("%s: SQL outside pg and the store packages", name)
		}
		return err
	})
	require.NoError(t, err)
}
